"""Writes an invoice for each charge: the second service of chain_fixed.yaml."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "invoicing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({"bootstrap.servers": servers})
consumer.subscribe(["charges"])
try:
    while True:
        charge = consumer.poll(1.0)
        if charge is None:
            continue
        if charge.error():
            raise KafkaException(charge.error())
        invoice = {"id": json.loads(charge.value())["id"], "status": "issued"}
        producer.produce("invoices", json.dumps(invoice), charge.key(), on_delivery=check_delivery)
        producer.flush()
        # The offset is committed only once the broker has the invoice.
        consumer.commit(charge, asynchronous=False)
finally:
    consumer.close()
