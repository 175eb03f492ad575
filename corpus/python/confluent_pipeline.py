"""At-least-once, with several produce requests in flight. It sends a batch again until all of it is delivered.

The first argument is the number of lines that an invoice has, each of which is a record. Any others are settings of
the producer, as NAME=VALUE.
"""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def deliver(orders: list[Message]) -> bool:
    results: list[KafkaError] = []
    try:
        for order in orders:
            for _ in range(int(sys.argv[1])):
                producer.produce("invoices", order.value(), order.key(), on_delivery=lambda e, _: results.append(e))
            producer.poll(0.002)
        producer.flush()
    except (KafkaException, SystemError) as error:  # The binding wraps an error that a callback raises.
        print("sending again after", error)
        return False
    return not any(results)


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
settings = dict(word.split("=") for word in sys.argv[2:])
producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True, "linger.ms": 1, **settings})
consumer.subscribe(["orders"])
while True:
    batch = [order for order in consumer.consume(50, 0.2) if not order.error()]
    if batch:
        while not deliver(batch):
            time.sleep(0.2)
        consumer.commit(asynchronous=False)
