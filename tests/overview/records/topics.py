"""Write topics with chosen timestamps, and read them incrementally as a console page does."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, TypeVar

from ottla.client import Producer
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.settings import ClientSettings
from ottla.overview.records.decoding.decoding import Decoder, DisplayRecord
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.matching.search import Search
from ottla.overview.records.reading import Step, read_step
from ottla.overview.records.scanning.cursor import Cursor
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import Selection, open_cursor

Result = TypeVar("Result")
PLAIN = Decoder(Schemas(None))
T0 = int(time.time() - 3600) * 1000
"""Recent enough for the retention of topics."""


def stored(value: bytes | None, key: bytes | None = None, **headers: bytes) -> RawRecord:
    return ConsumerRecord("t", 0, 0, T0, key, value, tuple(headers.items()))


def with_cluster(bootstrap: str, work: Callable[[Cluster], Awaitable[Result]]) -> Result:
    async def run() -> Result:
        host, _, port = bootstrap.partition(",")[0].rpartition(":")
        cluster = Cluster([(host, int(port))], ClientSettings())
        try:
            return await work(cluster)
        finally:
            await cluster.close()

    return asyncio.run(run())


def write(bootstrap: str, topic: str, records: Iterable[tuple[int, bytes]], **settings: Any) -> None:
    """Write pairs of partition and value, one millisecond apart."""

    async def run() -> None:
        async with Producer(bootstrap_servers=bootstrap, **settings) as producer:
            for number, (partition, value) in enumerate(records):
                await producer.enqueue(topic, value, partition=partition, timestamp_ms=T0 + number)

    asyncio.run(run())


async def read_rest(
    cluster: Cluster,
    topic: str,
    cursor: Cursor,
    search: Search | None = None,
    limit: int = 37,
    decoder: Decoder = PLAIN,
) -> Step:
    """Only the text of the cursor passes from step to step."""
    found = Step([], [])
    while cursor.remaining:
        cursor = Cursor.from_text(cursor.to_text(), len(cursor.ranges))
        step = await read_step(
            await Leaders.of(cluster, topic), cursor, decoder, search or Search(), limit=limit
        )
        assert len(step.records) <= limit
        found.records.extend(step.records)
        found.notices.extend(step.notices)
    return found


def read_all(
    bootstrap: str,
    topic: str,
    search: Search | None = None,
    limit: int = 37,
    decoder: Decoder = PLAIN,
    **selection: Any,
) -> Step:
    async def read(cluster: Cluster) -> Step:
        cursor, notices = await open_cursor(await Leaders.of(cluster, topic), Selection(**selection))
        step = await read_rest(cluster, topic, cursor, search, limit, decoder)
        return Step(step.records, notices + step.notices)

    return with_cluster(bootstrap, read)


def texts(records: Iterable[DisplayRecord]) -> list[str]:
    return [each.value.text for each in records if each.value]
