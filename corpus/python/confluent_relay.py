"""At-least-once: it writes an invoice, waits for it, and commits.

With the argument "resume" it also ends any backpressure after each order, whether or not there was some.
"""

import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError, _: Message) -> None:
    if error:
        raise KafkaException(error)


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
consumer.subscribe(["orders"])
while True:
    order = consumer.poll(0.1)
    if order is None or order.error():
        continue
    producer.produce("invoices", order.value(), order.key(), on_delivery=check_delivery)
    producer.flush()
    consumer.commit(order, asynchronous=False)
    if "resume" in sys.argv:
        consumer.resume(consumer.assignment())
