"""Tests that fetch sessions read only the partitions that may have changed."""

import asyncio
from collections.abc import Callable

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import BrokerId, Offset
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.topics import Topic
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.fetch_plan import FetchingFollower, FetchParams
from ottla.server.core.replication.fetch_sessions import FetchResult, FetchSessions, RequestedPartition
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.partitions.fetching import PendingFetch
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.partitions import Partitions
from tests.server.core.log.a_log import START_MS, a_batch, at
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk, MemoryFile
from tests.server.core.replication.a_partition import Cluster, a_state
from tests.support.waiting import wait_until_async

ORDERS = Topic("orders", Uuid(b"o" * 16))
COUNT = 5
CONSUMER, FOLLOWER = None, FetchingFollower(2, -1)


def unexpected(*arguments: object) -> None:
    raise AssertionError(arguments)


class Reader:
    """A fetch session with all partitions of a broker, which continues after the last records."""

    def __init__(self, follower: FetchingFollower | None) -> None:
        disk, clock = MemoryDisk(), Clock(lambda: 0, lambda: START_MS / 1000)
        disk.make_dir("/data")
        directory = LogDirectory(
            disk, CountingEntropy(), "/data", Uuid(b"d" * 16), lambda topic: LogConfig(), unexpected
        )
        self._deadlines, self.cluster = Deadlines(clock), Cluster()
        self.partitions = Partitions(
            BrokerId(1),
            LogDirectories([directory], clock),
            lambda: EMPTY._replace(brokers=self.cluster.image),
            ReplicationConfig(),
            clock,
            self._deadlines,
            lambda partition, doing, error: partition.take_offline(at()),
            lambda partition, proposal: None,
        )
        isr = (1,) if follower is None else (1, 2)
        for index in range(COUNT):
            self.partitions.lead(ORDERS, index, a_state(isr), at())
        self._sessions = FetchSessions(slots=10)
        session = self._sessions.open(7, 0, privileged=follower is not None, uses_topic_ids=True, now_ms=0)
        assert session is not None
        self.session = session
        self._params = FetchParams(1, 1_000_000, 0, read_committed=False, follower=follower)

    def abandon(self) -> None:
        """Let another consumer open a session an hour later."""
        self._sessions.open(8, 0, privileged=False, uses_topic_ids=True, now_ms=3_600_000)

    def sizes(self, *changed: tuple[int, int]) -> list[int]:
        """Return the results of a fetch."""
        return [result.size for result in self._fetched(changed)]

    def ask(self, *changed: tuple[int, int]) -> list[int]:
        """Fetch with new offsets of some partitions. Return the partitions that were read."""
        return [result.requested.partition for result in self._fetched(changed)]

    def _fetched(self, changed: tuple[tuple[int, int], ...]) -> list[FetchResult]:
        named = [RequestedPartition("orders", ORDERS.id, *each) for each in _requested(changed)]
        self.session.update({each.key: each for each in named}, [])
        found = PendingFetch(self.partitions, self._deadlines, named, self._params, self.session).begin(at())
        assert isinstance(found, list), "it does not want to wait"
        self.session.record_sent(found)
        return found

    def throttle(self, bytes_per_s: int) -> None:
        self.partitions.throttles.leader.bytes_per_s = bytes_per_s
        for partition in self.partitions:
            partition.update_config(LogConfig(leader_replication_throttled_replicas=frozenset({"*"})))

    def append(self, index: int) -> None:
        partition = self.partitions.find("orders", index)
        assert partition is not None
        partition.append(bytearray(a_batch(b"x")), at(), Origin.CLIENT, 1)


def _requested(changed: tuple[tuple[int, int], ...]) -> list[tuple[int, int, int, int, int, int]]:
    return [(index, 1_000_000, offset, -1, 0, -1) for index, offset in changed]


def on_a_loop(scene: Callable[[], None]) -> None:
    async def run() -> None:
        scene()

    asyncio.run(run())


@pytest.mark.parametrize("follower", [CONSUMER, FOLLOWER])
def test_a_partition_is_read_again_after_an_append(follower: FetchingFollower | None) -> None:
    def scene() -> None:
        reader = Reader(follower)
        assert reader.ask(*((index, 0) for index in range(COUNT))) == [0, 1, 2, 3, 4]
        reader.ask()
        assert reader.ask() == []
        reader.append(3)
        assert reader.ask() == [3]

    on_a_loop(scene)


def test_a_partition_is_reread_while_an_out_of_sync_follower_may_rejoin_the_isr() -> None:
    def scene() -> None:
        reader = Reader(FetchingFollower(3, -1))
        reader.cluster.change(3, fenced=True)
        reader.ask((1, 0))
        reader.ask()
        assert reader.ask() == []
        reader.cluster.change(3, fenced=False)
        assert reader.ask() == reader.ask() == [1]

    on_a_loop(scene)


def test_an_abandoned_session_stops_watching_its_partitions() -> None:
    def scene() -> None:
        reader = Reader(CONSUMER)
        reader.ask((1, 0))
        reader.abandon()
        assert [requested.watched for requested in reader.session.partitions.values()] == [None]

    on_a_loop(scene)


@pytest.mark.parametrize("follower", [CONSUMER, FOLLOWER])
def test_a_reader_that_resumes_an_abandoned_session_does_not_miss_appends(
    follower: FetchingFollower | None,
) -> None:
    def scene() -> None:
        reader = Reader(follower)
        reader.ask((1, 0), (2, 0))
        reader.ask()
        reader.abandon()
        reader.append(1)
        assert [size > 0 for size in reader.sizes()] == [True, False]
        reader.append(2)
        assert 2 in reader.ask()

    on_a_loop(scene)


def test_a_closed_session_is_not_notified() -> None:
    def scene() -> None:
        reader = Reader(CONSUMER)
        reader.ask((1, 0))
        reader.session.close()
        reader.append(1)
        assert reader.session.due == {}

    on_a_loop(scene)


@pytest.mark.parametrize(("follower", "is_in_sync"), [(2, True), (3, False)])
def test_a_throttled_leader_delays_only_out_of_sync_followers(follower: int, is_in_sync: bool) -> None:
    def scene() -> None:
        reader = Reader(FetchingFollower(follower, -1))
        reader.throttle(bytes_per_s=1)
        reader.append(1)
        (first,) = reader.sizes((1, 0))
        assert first > 0
        assert reader.sizes() == [first if is_in_sync else 0]

    on_a_loop(scene)


def test_a_waiting_request_gets_one_response_if_the_disk_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scene() -> None:
        reader = Reader(CONSUMER)
        reader.append(1)
        reader.append(1)
        requested = [RequestedPartition("orders", ORDERS.id, *each) for each in _requested(((1, 0),))]
        requested[0].max_bytes = 100  # less than two batches, so that their headers are read
        params = FetchParams(1_000, 1_000_000, 1_000, read_committed=False)
        found = PendingFetch(reader.partitions, reader._deadlines, requested, params).begin(at())
        assert isinstance(found, Deferred)
        responses = list[list[FetchResult]]()
        found.on_result(responses.append)
        monkeypatch.setattr(MemoryFile, "read", _fail)
        reader.append(1)
        for _ in range(2):  # the failure wakes the request once more
            await asyncio.sleep(0)
        assert [result.error for results in responses for result in results] == [
            ErrorCode.KAFKA_STORAGE_ERROR
        ]

    asyncio.run(scene())


def _fail(file: MemoryFile, position: int, size: int) -> bytes:
    raise OSError("the disk is gone")


@pytest.mark.parametrize("has_session", [True, False])
def test_a_follower_receives_records_appended_as_a_result_of_its_own_fetch(has_session: bool) -> None:
    """A transaction coordinator appends to another partition as soon as its own record is committed."""

    async def scene() -> None:
        reader, responses = Reader(FOLLOWER), list[list[FetchResult]]()
        reader.append(1)
        reader.ask((0, 0), (1, 0))
        coordinator = reader.partitions.find("orders", 1)
        assert coordinator is not None
        coordinator.wait_committed(Offset(1), 10**9, at()).on_result(lambda _: reader.append(0))
        named = [RequestedPartition("orders", ORDERS.id, *each) for each in _requested(((0, 0), (1, 1)))]
        reader.session.update({named[1].key: named[1]}, [])
        params = FetchParams(1, 1_000_000, 10**6, read_committed=False, follower=FOLLOWER)
        session = reader.session if has_session else None
        found = PendingFetch(reader.partitions, reader._deadlines, named, params, session).begin(at())
        assert isinstance(found, Deferred)
        found.on_result(responses.append)
        await wait_until_async(lambda: responses, timeout_s=5)
        assert [each.requested.partition for each in responses[0] if each.size] == [0]

    asyncio.run(scene())
