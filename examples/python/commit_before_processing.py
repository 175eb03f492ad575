"""Writes an invoice for each order."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers})
consumer.subscribe(["orders"])
try:
    while True:
        order = consumer.poll(1.0)
        if order is None:
            continue
        if order.error():
            raise KafkaException(order.error())
        # BUG: after a crash between this commit and the flush, nobody reads the order again.
        consumer.commit(order, asynchronous=False)
        invoice = {"id": json.loads(order.value())["id"], "status": "issued"}
        producer.produce("invoices", json.dumps(invoice), order.key(), on_delivery=check_delivery)
        producer.flush()
finally:
    consumer.close()
