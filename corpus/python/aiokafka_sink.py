"""An idempotent sink of committed records: it makes a file for each order."""

import asyncio
import json
import os
import pathlib

from aiokafka import AIOKafkaConsumer


async def main() -> None:
    consumer = AIOKafkaConsumer(
        "orders",
        bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        group_id="billing",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        isolation_level="read_committed",
    )
    await consumer.start()
    async for order in consumer:
        pathlib.Path(os.environ["ISTER_DIR"], json.loads(order.value)["id"]).touch()
        await consumer.commit()


asyncio.run(main())
