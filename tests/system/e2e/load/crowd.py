"""Clients that produce records and reconnect regularly.

Run it as `python -m tests.system.e2e.load.crowd PORT MEMBERS`.
"""

import asyncio
import sys
from random import Random

from tests.support.frames import produce_frame

RECORD_BYTES = 5_000
PAUSE_S = 0.05
REQUESTS_OF_ONE_CONNECTION = 50


async def _member(port: int, frame: bytes) -> None:
    random = Random()
    while True:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        for _ in range(REQUESTS_OF_ONE_CONNECTION):
            writer.write(frame)
            size = int.from_bytes(await reader.readexactly(4), "big")
            await reader.readexactly(size)
            await asyncio.sleep(random.uniform(0, 2 * PAUSE_S))  # random pauses avoid synchronized clients
        writer.close()


async def _crowd(port: int, members: int) -> None:
    frame = produce_frame("crowded", RECORD_BYTES)
    await asyncio.gather(*(_member(port, frame) for _ in range(members)))


if __name__ == "__main__":
    asyncio.run(_crowd(int(sys.argv[1]), int(sys.argv[2])))
