"""Writes an invoice for each order in a worker thread, which keeps slow work out of the poll loop."""

import json
import os
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def bill(order: Message) -> Message:
    invoice = {"id": json.loads(order.value())["id"], "status": "issued"}
    producer.produce("invoices", json.dumps(invoice), order.key(), on_delivery=check_delivery)
    producer.flush()
    return order


def mark_done(order: Message) -> None:
    try:
        consumer.store_offsets(order)
    except KafkaException as failure:
        if failure.args[0].code() != KafkaError._STATE:  # The partition was revoked; its new owner repeats the order.
            raise


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": True,
    # Auto-commit covers only the offsets that mark_done() has stored.
    "enable.auto.offset.store": False,
})
producer = Producer({"bootstrap.servers": servers})
worker = ThreadPoolExecutor(max_workers=1)
pending: deque[Future[Message]] = deque()
consumer.subscribe(["orders"])
try:
    while True:
        order = consumer.poll(0.1)
        if order is not None:
            if order.error():
                raise KafkaException(order.error())
            pending.append(worker.submit(bill, order))
        while pending and pending[0].done():
            mark_done(pending.popleft().result())
finally:
    worker.shutdown(cancel_futures=True)
    consumer.close()
