"""Bases share the history of tiered topics, and take turns to verify it."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

import pytest

from ottla.backup.repository import verification
from ottla.sim.object_store import SimStore
from ottla.sim.world import SimWorld
from tests.backup.site import VITALS, Site
from tests.sim.test_tiered_storage import GatedObjects

pytestmark = pytest.mark.integration

_PARTITIONS = 12
_SETTINGS = {
    "ottla.remote.log.storage.url": "/store",
    "remote.log.manager.task.interval.ms": "5000",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
}
_TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "3000"}


class WatchedStore(SimStore):
    def __init__(self) -> None:
        super().__init__()
        self.history_reads: list[str] = []

    async def get(self, path: str, positions: range | None = None) -> bytes | None:
        if path.startswith("history/"):
            self.history_reads.append(path)
        return await super().get(path, positions)

    def paths(self, prefix: str = "history/") -> set[str]:
        return {path for path in self.objects if path.startswith(prefix)}


@pytest.fixture(autouse=True)
def one_object_per_step(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(verification, "_BYTES_PER_STEP", 1)


def after_a_backup(check: Callable[[Site, WatchedStore], Awaitable[None]]) -> None:
    """Run `check` when the backup has one history object for each partition."""
    world = SimWorld(1)

    async def live() -> None:
        site = Site(world, _SETTINGS)
        site.store = store = WatchedStore()
        site.machine.object_store = GatedObjects()
        await site.machine.start()
        await site.admin.create_topic(VITALS.topic, partitions=_PARTITIONS, configs=_TIERED)
        for partition in range(_PARTITIONS):
            await site.write(*["pulse".ljust(1_200)] * 3, partition=partition)
        await asyncio.sleep(20)
        await site.back_up()
        assert len(store.paths()) == _PARTITIONS
        await check(site, store)

    world.run(live())
    assert not world.uncaught_errors


def test_all_history_is_verified_although_no_series_lasts_long_enough_for_that() -> None:
    async def check(site: Site, store: WatchedStore) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(site.back_up(follows=True, keep_ms=60_000), 120)
        assert set(store.history_reads) == store.paths()

    after_a_backup(check)


def test_a_missing_history_object_is_replaced_without_reading_the_others() -> None:
    async def check(site: Site, store: WatchedStore) -> None:
        del store.objects[min(store.paths())]
        assert not (await site.back_up()).restore_point.omissions
        assert (len(store.paths("history/000002")), store.history_reads) == (1, [])

    after_a_backup(check)


def test_a_series_that_has_lost_a_data_object_still_shares_its_history() -> None:
    async def check(site: Site, store: WatchedStore) -> None:
        history = store.paths()
        del store.objects[min(store.paths("000001/data"))]
        assert (await site.back_up()).series == 2
        assert store.paths() == history

    after_a_backup(check)


def test_one_new_base_replaces_all_damaged_history_objects() -> None:
    async def check(site: Site, store: WatchedStore) -> None:
        for path in sorted(store.paths())[::4]:
            store.objects[path] += b"!"
        await site.back_up()
        assert len(store.paths("history/000002")) == 3

    after_a_backup(check)
