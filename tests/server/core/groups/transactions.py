"""Helpers for transactional offset commits and transaction markers."""

from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.server.core.groups.apply import apply, apply_marker
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.records import offset_commit
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import TOPIC_ID


def pending(
    coordinator: Coordinator,
    *,
    producer_id: int,
    offset: int,
    group: str = "g",
    topic: str = "t",
    partition: int = 0,
) -> None:
    committed = CommittedOffset(offset, 5, "", coordinator.now.wall_ms, -1, TOPIC_ID, -1)
    record = offset_commit(group, TopicPartition(topic, partition), committed)
    record = record._replace(producer=ProducerIdAndEpoch(producer_id, 0))
    for name in ("state", "durable"):
        setattr(coordinator, name, apply(getattr(coordinator, name), record))


def commit(coordinator: Coordinator, *, producer_id: int) -> None:
    _end(coordinator, producer_id, True)


def abort(coordinator: Coordinator, *, producer_id: int) -> None:
    _end(coordinator, producer_id, False)


def _end(coordinator: Coordinator, producer_id: int, committed: bool) -> None:
    for name in ("state", "durable"):
        setattr(coordinator, name, apply_marker(getattr(coordinator, name), producer_id, committed))
