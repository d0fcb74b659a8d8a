import asyncio
import itertools
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress

import pytest
from obstore.store import MemoryStore

from ottla.client.core.stored_offset import StoredOffset
from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.object_storage.commit_log import CommitLog, Fenced
from ottla.connect.connectors.object_storage.store import Store
from ottla.host.object_stores.bucket import Bucket
from ottla.host.object_stores.failures import SettingNames

pytestmark = pytest.mark.integration

RECORDS = 4
Event = Callable[[], Awaitable[object]]


class EventfulStore(Store):
    """Something happens at one step. Each request has a step before it and one after it."""

    def __init__(self, bucket: MemoryStore, step: int = -1, event: Event | None = None) -> None:
        super().__init__(Bucket(bucket, "memory", SettingNames()))
        self.steps_left, self._event = step, event

    @asynccontextmanager
    async def _request(self) -> AsyncIterator[None]:
        await self._step()
        async with super()._request():
            yield
        await self._step()

    async def _step(self) -> None:
        self.steps_left -= 1
        if self.steps_left == -1 and self._event is not None:
            await self._event()


async def repeated(call: Callable[[], Awaitable[StoredOffset | None]]) -> StoredOffset | None:
    while True:
        with suppress(Retry):
            return await call()


async def write_all(store: Store, size: int) -> None:
    """Write the records in commits of `size`, with one object for the even and one for the odd records."""
    log = CommitLog(store, "commits")
    start, _ = await repeated(log.take_over) or StoredOffset(0)
    for first in range(start, RECORDS, size):
        offsets = range(first, min(first + size, RECORDS))
        objects = {f"data/{run[0]}": bytes(run) for run in (offsets[::2], offsets[1::2]) if run}
        await repeated(lambda: log.prepare(objects, StoredOffset(offsets.stop)))  # noqa: B023
        await repeated(log.complete)


async def sweep(new_event: Callable[[MemoryStore], Event]) -> None:
    """Cause an event at each step in turn. A later task, with other sizes of objects, writes the rest."""
    for step in itertools.count():
        bucket = MemoryStore()
        store, plain = EventfulStore(bucket, step, new_event(bucket)), EventfulStore(bucket)
        with suppress(ConnectError):
            await write_all(store, 2)
        await write_all(plain, 3)
        contents = [await plain.get(f"data/{name}") or b"" for name in await plain.names("data")]
        assert sorted(b"".join(contents)) == list(range(RECORDS)), f"step {step}"
        assert len(await plain.names("commits")) == 1
        if store.steps_left >= 0:
            return


@pytest.mark.parametrize("error", [Retry, ConnectError], ids=["an outage", "a crash"])
def test_each_record_is_published_once_after_a_failure_at_any_step(error: type[ConnectError]) -> None:
    async def fail() -> None:
        raise error

    asyncio.run(sweep(lambda _: fail))


def test_each_record_is_published_once_if_a_former_owner_continues_at_any_step() -> None:
    asyncio.run(sweep(lambda bucket: lambda: write_all(EventfulStore(bucket), 3)))


def test_a_former_owner_is_fenced() -> None:
    async def run() -> None:
        store = EventfulStore(MemoryStore())
        former = CommitLog(store, "commits")
        await former.take_over()
        await CommitLog(store, "commits").take_over()
        await former.prepare({"data/0": b"0"}, StoredOffset(1))
        with pytest.raises(Fenced):
            await former.complete()

    asyncio.run(run())


def test_a_former_owner_is_fenced_once_the_next_owner_writes_an_object() -> None:
    async def run() -> None:
        store = EventfulStore(MemoryStore())
        former = CommitLog(store, "commits")
        await former.take_over()
        await write_all(store, 1)
        with pytest.raises(Fenced):
            await former.prepare({"data/0": b"0"}, StoredOffset(1))

    asyncio.run(run())
