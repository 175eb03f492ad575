"""Joins orders with their payments by id, and writes an invoice for each pair."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


waiting: dict[str, dict[str, int]] = {}
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers, "linger.ms": 0})
consumer.subscribe(["orders", "payments"])
try:
    while True:
        record = consumer.poll(1.0)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        half = json.loads(record.value())
        # BUG: a half that waits for the other is only in memory, while its offset is committed.
        halves = waiting.setdefault(half["id"], {})
        halves[record.topic()] = half["amount"]
        if len(halves) == 2:
            invoice = {"id": half["id"], "due": halves["orders"], "paid": halves["payments"]}
            producer.produce("invoices", json.dumps(invoice), record.key(), on_delivery=check_delivery)
            producer.flush()
        consumer.commit(record, asynchronous=False)
finally:
    consumer.close()
