"""Charges each order by a call to the payment service, and tries again until the call succeeds."""

import json
import os
import time
import urllib.error
import urllib.request

from confluent_kafka import Consumer, KafkaException


def charge(order_id: str, amount: int) -> None:
    body = json.dumps({"id": order_id, "amount": amount}).encode()
    while True:
        # Every attempt for an order has the same key, also after a crash.
        headers = {"Content-Type": "application/json", "Idempotency-Key": f"order-{order_id}"}
        request = urllib.request.Request(os.environ["PAYMENTS_URL"] + "/charges", body, headers)
        try:
            with urllib.request.urlopen(request, timeout=3):
                return
        except urllib.error.HTTPError as error:
            if error.code != 429 and error.code < 500:
                raise
            print(f"order {order_id}: {error}")
        except OSError as error:
            print(f"order {order_id}: {error}")
        time.sleep(0.2)


consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
consumer.subscribe(["orders"])
try:
    while True:
        message = consumer.poll(1.0)
        if message is None:
            continue
        if message.error():
            raise KafkaException(message.error())
        order = json.loads(message.value())
        charge(order["id"], order["amount"])
        consumer.commit(message, asynchronous=False)
finally:
    consumer.close()
