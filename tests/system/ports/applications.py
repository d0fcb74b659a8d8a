"""Run a consumer or a Streams application. The arguments are the kind and the settings as JSON."""

import asyncio
import json
import sys
from typing import Any

from ottla.client import Consumer, Topic
from ottla.streams import App

BEDS = Topic("beds", key=str, value=str)


async def consume(settings: dict[str, Any]) -> None:
    async with Consumer(BEDS, group_id="ward", **settings) as consumer:
        async for _ in consumer:
            pass


def serve_queries(settings: dict[str, Any]) -> None:
    app = App(f"beds-{settings['security_protocol']}", **settings)
    app.table(BEDS, name="beds")
    app.run()


if __name__ == "__main__":
    if sys.argv[1] == "consumer":
        asyncio.run(consume(json.loads(sys.argv[2])))
    else:
        serve_queries(json.loads(sys.argv[2]))
