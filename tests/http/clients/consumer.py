"""`consumer.py URL TOPIC GROUP NAME`: an instance of kafka-bridge-client that is created again after each failure."""

import asyncio
import base64
import json
import signal
import sys

import aiohttp
from kafka_bridge_client import KafkaBridgeConsumer
from kafka_bridge_client.exceptions import KafkaBridgeError

PAUSE_S = 0.2

url, topic, group, name = sys.argv[1:]


def report(event, **fields):
    print(json.dumps({"event": event, **fields}))


async def consume():
    consumer = KafkaBridgeConsumer(
        topic,
        bootstrap_server=url,
        group_id=group,
        consumer_name=name,
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        sleep_interval_seconds=0,
        client_timeout_seconds=60,
        proxy="confluent",
    )

    # The library first deletes an earlier instance with this name.
    async with consumer:
        # Its handler of SIGTERM fails, because it starts the running event loop again.
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        report("created")

        while True:
            for record in await consumer.poll_records(max_bytes=100_000, timeout=1000):
                value = json.loads(base64.b64decode(record["value"]))
                report("record", partition=record["partition"], offset=record["offset"], value=value)
            await consumer.commit()


async def main():
    while True:
        try:
            await consume()
        except (KafkaBridgeError, aiohttp.ClientPayloadError) as error:
            report("failure", cause=repr(error), earlier=repr(error.__context__))
            await asyncio.sleep(PAUSE_S)


asyncio.run(main())
