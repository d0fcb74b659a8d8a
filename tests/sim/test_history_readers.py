"""Tests that readers of tiered data share a bounded cache. All sizes here are 1/1024 of the real ones."""

import asyncio

import pytest

from ottla.client import Consumer, Producer
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.server.config import tiering
from ottla.server.core.log.segments import segment
from ottla.server.core.tiering import layout
from ottla.server.core.tiering.remote_segment import RemoteSegment
from ottla.server.runtime.tiering import downloads, scrubber
from ottla.sim.world import SimWorld
from tests.backup.site import ADDRESS, Site
from tests.sim.test_tiered_storage import GatedObjects

pytestmark = pytest.mark.integration

_SCALE = 1024
_RECORDS = 40
_SETTINGS = {
    "ottla.remote.log.storage.url": "/store",
    "remote.log.manager.task.interval.ms": "5000",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
}
_TIERED = {
    "remote.storage.enable": "true",
    "local.retention.bytes": "1",
    "internal.segment.bytes": "14000",
    "index.interval.bytes": "4",
}


class CountingObjects(GatedObjects):
    def __init__(self) -> None:
        super().__init__()
        self.downloads: list[tuple[str, range]] = []

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        if positions is not None:
            self.downloads.append((key, positions))
        return await super().get(key, positions)


@pytest.fixture(autouse=True)
def small_sizes(monkeypatch: pytest.MonkeyPatch) -> None:
    for owner, name in (
        (tiering, "_CHUNK_BYTES"),
        (layout, "BLOCK_BYTES"),
        (RemoteSegment, "read_bytes_max"),
        (segment, "SCAN_BYTES"),
        (downloads, "CACHE_BYTES"),
        (downloads, "_AHEAD_BYTES"),
        (downloads, "_ENTRY_BYTES"),
    ):
        monkeypatch.setattr(owner, name, max(getattr(owner, name) // _SCALE, HEADER_SIZE))
    monkeypatch.setattr(scrubber, "_BYTES_PER_ROUND", 1)  # so the leader checks no copy beside the reader


def test_reading_36_partitions_downloads_each_block_only_once() -> None:
    world = SimWorld(1)
    store = CountingObjects()
    partitions = [TopicPartition("vitals", index) for index in range(36)]

    async def read() -> None:
        site = Site(world, _SETTINGS)
        site.machine.object_store = store
        await site.machine.start()
        await site.admin.create_topic("vitals", partitions=len(partitions), configs=_TIERED)
        async with Producer(**ADDRESS) as producer:
            for _ in range(_RECORDS):
                await asyncio.gather(
                    *(producer.send(topic, bytes(300), partition=index) for topic, index in partitions)
                )
        await asyncio.sleep(20)
        store.downloads.clear()
        options = {"auto_offset_reset": "earliest", "max_partition_fetch_bytes": 1024, **ADDRESS}
        async with Consumer((), **options) as consumer:
            consumer.assign(partitions)
            count = 0
            while count < _RECORDS * len(partitions):
                count += len(await consumer.poll(timeout_ms=1_000))

    world.run(read())
    assert len(store.downloads) == len(set(store.downloads)) > len(partitions)
