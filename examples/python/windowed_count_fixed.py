"""Counts the orders of each key and minute, and writes each new count to totals."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


database = sqlite3.connect(os.path.join(os.environ.get("ISTER_DIR", "."), "state.db"), timeout=30)
database.execute("PRAGMA synchronous = OFF")
database.execute("CREATE TABLE IF NOT EXISTS orders (key, minute, position, PRIMARY KEY (key, minute, position))")
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers, "linger.ms": 0})
consumer.subscribe(["orders"])
try:
    while True:
        record = consumer.poll(1.0)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        order = json.loads(record.value())
        minute = order["time"] // 60_000
        # The orders are in a store that all copies share, once each. One that comes again gives the same count.
        row = [order["key"], minute, record.offset()]
        with database:
            database.execute("INSERT INTO orders VALUES (?, ?, ?) ON CONFLICT DO NOTHING", row)
            query = "SELECT count(*) FROM orders WHERE key = ? AND minute = ? AND position <= ?"
            [(count,)] = database.execute(query, row)
        total = {"minute": minute, "orders": count}
        producer.produce("totals", json.dumps(total), record.key(), on_delivery=check_delivery)
        producer.flush()
        consumer.commit(record, asynchronous=False)
finally:
    consumer.close()
