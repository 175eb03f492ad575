"""Stores an invoice for each order in the SQLite database invoices.db."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, KafkaException

database = sqlite3.connect("invoices.db", timeout=30)
database.execute("CREATE TABLE IF NOT EXISTS invoices (id TEXT, status TEXT)")
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
consumer.subscribe(["orders"])
try:
    while True:
        order = consumer.poll(1.0)
        if order is None:
            continue
        if order.error():
            raise KafkaException(order.error())
        order_id = json.loads(order.value())["id"]
        with database:
            # BUG: after a crash before the offset commit, the order comes again and gets a second row.
            database.execute("INSERT INTO invoices VALUES (?, 'issued')", [order_id])
        consumer.commit(order, asynchronous=False)
finally:
    consumer.close()
