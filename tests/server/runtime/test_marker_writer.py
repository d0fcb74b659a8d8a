"""Markers for one partition share a write, and each gets the result that it would get alone."""

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.transaction_version import TV_0, TV_2
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.origin import Origin
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.state_machine.transaction_marker import TransactionMarker
from ottla.server.runtime.coordinators.marker_writer import MarkerWriter
from ottla.server.runtime.loop.clock import Clock
from tests.server.core.log.a_log import START_MS, a_transactional_batch, at
from tests.server.core.log.memory_disk import MemoryFile
from tests.server.runtime.test_fetching import FOLLOWER, Reader

_ORDERS = TopicPartition("orders", 0)
_PRODUCERS = (1, 2, 3)
_EPOCH = 5
_NONE = ErrorCode.NONE


class _Leader:
    """The leader of a partition in which three producers have an open transaction."""

    def __init__(self, *, has_follower: bool = False, **config: Any) -> None:
        partitions = Reader(FOLLOWER if has_follower else None).partitions
        partition = partitions.find(*_ORDERS)
        assert partition is not None
        self.partition = partition
        for producer in _PRODUCERS:
            partition.append(
                a_transactional_batch(b"x", producer=producer, epoch=_EPOCH), at(), Origin.CLIENT, 1
            )
        partition.update_config(LogConfig(**config))
        no_groups: Any = None
        self._writer = MarkerWriter(partitions, no_groups, Clock(lambda: 0, lambda: START_MS / 1000), 30_000)

    def start(self, producer: int, epoch: int = _EPOCH, version: int = TV_0) -> Deferred[ErrorCode]:
        marker = TransactionMarker(ProducerIdAndEpoch(producer, epoch), 0, False, version)
        return self._writer.write(marker, _ORDERS)

    async def abort_all(self) -> list[ErrorCode | None]:
        return await _results(*map(self.start, _PRODUCERS))


async def _results(*written: Deferred[ErrorCode]) -> list[ErrorCode | None]:
    """Return the results after one event-loop iteration."""
    await asyncio.sleep(0)
    return [result.available for result in written]


def test_markers_of_one_iteration_need_one_write(monkeypatch: pytest.MonkeyPatch) -> None:
    writes: list[int] = []
    writev = MemoryFile.writev

    def counted(file: MemoryFile, position: int, parts: Sequence[Buffer]) -> None:
        writes.append(len(parts))
        writev(file, position, parts)

    async def scene() -> None:
        leader = _Leader()
        monkeypatch.setattr(MemoryFile, "writev", counted)
        assert await leader.abort_all() == [_NONE] * 3
        assert writes == [3]

    asyncio.run(scene())


@pytest.mark.parametrize("config", [{}, {"segment_bytes": 300}, {"message_timestamp_type": LOG_APPEND_TIME}])
def test_each_marker_ends_its_transaction(config: dict[str, Any]) -> None:
    async def scene() -> None:
        leader = _Leader(**config)
        assert await leader.abort_all() == [_NONE] * 3
        log = leader.partition.log
        aborted = log.aborted_transactions(log.log_start_offset, log.log_end_offset)
        assert [tuple(transaction) for transaction in aborted] == [(1, 0), (2, 1), (3, 2)]
        assert leader.partition.last_stable_offset == 6

    asyncio.run(scene())


@pytest.mark.parametrize(("epoch", "version"), [(_EPOCH - 1, TV_0), (_EPOCH, TV_2)])
def test_a_fenced_marker_does_not_affect_the_others(epoch: int, version: int) -> None:
    async def scene() -> None:
        leader = _Leader()
        results = await _results(leader.start(1), leader.start(2, epoch, version), leader.start(3))
        assert results == [_NONE, ErrorCode.INVALID_PRODUCER_EPOCH, _NONE]
        assert leader.partition.log.log_end_offset == 5

    asyncio.run(scene())


def test_markers_have_no_result_before_they_are_replicated() -> None:
    async def scene() -> None:
        leader = _Leader(has_follower=True)
        assert await leader.abort_all() == [None] * 3
        assert leader.partition.log.log_end_offset == 6

    asyncio.run(scene())


def test_a_leader_that_is_deposed_before_the_write_refuses_the_markers() -> None:
    async def scene() -> None:
        leader = _Leader()
        written = [leader.start(producer) for producer in _PRODUCERS]
        leader.partition.depose(at())
        assert await _results(*written) == [ErrorCode.NOT_LEADER_OR_FOLLOWER] * 3
        assert leader.partition.log.log_end_offset == 3

    asyncio.run(scene())
