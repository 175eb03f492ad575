"""Counts the orders of each key and minute, and writes each new count to totals."""

import json
import os
from collections import Counter

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


counts: Counter[tuple[str, int]] = Counter()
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
        # BUG: the counts are in memory, so they begin again after a crash and wherever a partition moves.
        counts[order["key"], minute] += 1
        count = counts[order["key"], minute]
        total = {"minute": minute, "orders": count}
        producer.produce("totals", json.dumps(total), record.key(), on_delivery=check_delivery)
        producer.flush()
        consumer.commit(record, asynchronous=False)
finally:
    consumer.close()
