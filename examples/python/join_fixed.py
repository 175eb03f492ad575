"""Joins orders with their payments by id, and writes an invoice for each pair."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


database = sqlite3.connect(os.path.join(os.environ.get("ISTER_DIR", "."), "state.db"), timeout=30)
database.execute("PRAGMA synchronous = OFF")
database.execute("CREATE TABLE IF NOT EXISTS halves (id, topic, amount, PRIMARY KEY (id, topic))")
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
        # Each half is in a store that all copies share before its offset is committed.
        with database:
            row = [half["id"], record.topic(), half["amount"]]
            database.execute("INSERT INTO halves VALUES (?, ?, ?) ON CONFLICT DO NOTHING", row)
            halves = dict(database.execute("SELECT topic, amount FROM halves WHERE id = ?", [half["id"]]))
        if len(halves) == 2:
            invoice = {"id": half["id"], "due": halves["orders"], "paid": halves["payments"]}
            producer.produce("invoices", json.dumps(invoice), record.key(), on_delivery=check_delivery)
            producer.flush()
        consumer.commit(record, asynchronous=False)
finally:
    consumer.close()
