"""At-least-once: FastStream is told to commit an order only after its handler has returned."""

import asyncio
import os

from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"], acks="all", logger=None)


@broker.subscriber("orders", group_id="billing", auto_offset_reset="earliest", ack_policy=AckPolicy.NACK_ON_ERROR)
async def bill(order: dict) -> None:
    await broker.publish(order, "invoices")


asyncio.run(FastStream(broker).run())
