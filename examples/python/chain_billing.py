"""Charges each order: the first service of chain.yaml and chain_fixed.yaml."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers})
consumer.subscribe(["orders"])
try:
    while True:
        order = consumer.poll(1.0)
        if order is None:
            continue
        if order.error():
            raise KafkaException(order.error())
        charge = {"id": json.loads(order.value())["id"], "status": "charged"}
        producer.produce("charges", json.dumps(charge), order.key(), on_delivery=check_delivery)
        producer.flush()
        # The offset is committed only once the broker has the charge.
        consumer.commit(order, asynchronous=False)
finally:
    consumer.close()
