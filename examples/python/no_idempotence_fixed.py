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
# The broker recognizes a retry by its sequence number, and does not write it again.
producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
consumer.subscribe(["orders"])
try:
    while True:
        order = consumer.poll(1.0)
        if order is None:
            continue
        if order.error():
            raise KafkaException(order.error())
        invoice = {"id": json.loads(order.value())["id"], "status": "issued"}
        producer.produce("invoices", json.dumps(invoice), order.key(), on_delivery=check_delivery)
        producer.flush()
        consumer.commit(order, asynchronous=False)
finally:
    consumer.close()
