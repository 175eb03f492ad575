"""Writes an invoice for each order, and commits once a second."""

import json
import os
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def commit() -> None:
    # BUG: produce() only queues an invoice. A crash after this commit loses what is still in the queue.
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as failure:
        if failure.args[0].code() != KafkaError._NO_OFFSET:  # Nothing was read since the last commit.
            raise


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers})
consumer.subscribe(["orders"])
committed_at = time.monotonic()
try:
    while True:
        order = consumer.poll(0.1)
        if order is not None:
            if order.error():
                raise KafkaException(order.error())
            invoice = {"id": json.loads(order.value())["id"], "status": "issued"}
            producer.produce("invoices", json.dumps(invoice), order.key(), on_delivery=check_delivery)
        producer.poll(0)
        if time.monotonic() - committed_at >= 1:
            commit()
            committed_at = time.monotonic()
finally:
    consumer.close()
