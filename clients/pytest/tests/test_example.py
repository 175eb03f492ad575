"""How an application's tests use the fixture."""

import os

import pytest
from confluent_kafka import Consumer, Producer
from pytest_ister import Cluster


def produce(servers: str, value: bytes) -> None:
    errors = []
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None]


def consume(servers: str, count: int) -> list[bytes]:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "billing", "auto.offset.reset": "earliest"})
    try:
        consumer.subscribe(["orders"])
        return [message.value() for message in consumer.consume(count, 60)]
    finally:
        consumer.close()


def test_round_trip(ister: Cluster) -> None:
    ister.create_topic("orders")
    produce(ister.bootstrap_servers, b"hello")
    assert consume(os.environ["KAFKA_BOOTSTRAP_SERVERS"], 1) == [b"hello"]


@pytest.mark.ister(brokers=3, topics={"orders": 1})
def test_records_survive_the_loss_of_their_leader(ister: Cluster) -> None:
    produce(ister.bootstrap_servers, b"before")

    first = ister.leader("orders")
    ister.cut_off(first)
    assert ister.leader("orders") != first
    ister.heal(first)

    second = ister.leader("orders")
    ister.kill(second)
    produce(ister.bootstrap_servers, b"after")
    ister.restart(second)

    assert consume(ister.bootstrap_servers, 2) == [b"before", b"after"]
