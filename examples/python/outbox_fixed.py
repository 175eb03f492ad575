"""Stores an invoice for each order in PostgreSQL, and publishes it to the topic invoices through an outbox."""

import json
import os

import psycopg
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

SCHEMA = """
    SELECT pg_advisory_xact_lock(1);
    CREATE TABLE IF NOT EXISTS invoices (id text PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS outbox (number bigserial PRIMARY KEY, payload text NOT NULL);
"""
TAKE = "DELETE FROM outbox WHERE number IN (SELECT number FROM outbox FOR UPDATE SKIP LOCKED) RETURNING payload"

database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
database.execute(SCHEMA)
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})


def store(order_id: str) -> None:
    with database.transaction():
        if database.execute("INSERT INTO invoices VALUES (%s) ON CONFLICT DO NOTHING", [order_id]).rowcount:
            database.execute("INSERT INTO outbox (payload) VALUES (%s)", [json.dumps({"id": order_id})])


def check(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def publish(rows: list[tuple[str]]) -> None:
    for (payload,) in rows:
        producer.produce("invoices", payload, on_delivery=check)
    producer.flush()


def relay() -> None:
    # The rows leave the outbox only once the broker has them.
    with database.transaction():
        publish(database.execute(TAKE).fetchall())


consumer.subscribe(["orders"])
try:
    while True:
        order = consumer.poll(0.2)
        if order is not None:
            if order.error():
                raise KafkaException(order.error())
            store(json.loads(order.value())["id"])
            consumer.commit(order, asynchronous=False)
        relay()
finally:
    consumer.close()
