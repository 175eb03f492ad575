"""At-least-once on kafka-python. It pauses its partitions while it works, as for a long job."""

import os
import sys

from kafka import KafkaConsumer, KafkaProducer

servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = KafkaConsumer(
    "orders",
    bootstrap_servers=servers,
    group_id="billing",
    auto_offset_reset="earliest",
    enable_auto_commit=False,
)
producer = KafkaProducer(bootstrap_servers=servers, acks="all")
while True:
    batches = consumer.poll(timeout_ms=10000, max_records=1)
    sent = [producer.send("invoices", order.value, order.key) for orders in batches.values() for order in orders]
    if sent:
        consumer.pause(*consumer.assignment())
        if consumer.poll(timeout_ms=5):  # It keeps the membership alive, and has records only after a rebalance.
            sys.exit("the partitions have changed")
        consumer.resume(*consumer.paused())
    for future in sent:
        future.get()
    if sent:
        consumer.commit()
