"""Counts words with a producer, Streams and a consumer. Takes a broker address and a state directory."""

import asyncio
import sys

from ottla.client import Admin, Consumer, Producer, Topic
from ottla.streams import App

LINES = Topic("lines", value=str)
TOTALS = Topic("totals", key=str, value=int)


async def main(bootstrap: str, state_dir: str) -> None:
    async with Admin(bootstrap_servers=bootstrap) as admin:
        for topic in (LINES, TOTALS):
            await admin.create_topic(topic)
    async with Producer(bootstrap_servers=bootstrap) as producer:
        await producer.send(LINES, "to be or not to be")
    app = App("word-count", bootstrap_servers=bootstrap, state_dir=state_dir)
    words = app.stream(LINES).flat_map_values(str.split, value=str)
    words.group_by(str.lower, key=str).count("counts").to(TOTALS)
    async with app, Consumer(TOTALS, bootstrap_servers=bootstrap) as consumer:
        totals = aiter(consumer)
        records = [await anext(totals) for _ in range(6)]
    sys.stdout.write(str({record.key: record.value for record in records}))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
