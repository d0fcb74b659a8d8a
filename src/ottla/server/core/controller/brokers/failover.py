"""Moves partitions off offline replicas, and elects leaders when brokers return.

A replica is offline if its broker is fenced, shutting down or unregistered, or if its directory has failed.

Each decision changes at most a hundred partitions, and `ContinueFailover` handles the rest in further passes.
Changing tens of thousands at once would take so long that the quorum would elect another controller before
the records were committed, and that controller would then fail in the same way.
"""

from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.leadership import leader_and_isr_updates
from ottla.server.core.controller.leadership.partition_search import (
    has_no_leader,
    in_isr,
    in_isr_on,
    partitions_where,
    replica_directories,
)
from ottla.server.core.controller.sessions import NOT_SHUTTING_DOWN
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.metadata.record import MetadataRecord

CHANGES_PER_PASS_MAX: Final = 100
NEXT_PASS_MS: Final = 10


class ContinueFailover(NamedTuple):
    """Run the next pass of a failover.

    A pass depends only on the metadata image, so a new controller can pick up where the old one stopped.
    """

    first_topic: bytes = ZERO
    """The topic id at which the last pass stopped. Resuming there skips the topics that are already done."""
    is_electing: bool = False
    """Whether the last pass elected leaders.

    If so, this pass tries elections before moves, because confirming that no partition has to move would
    require a full scan. Whenever a replica goes offline, the next pass starts with moves again.
    """

    def decide(self, context: ControllerContext) -> None:
        first, second = (self._elect, self._move) if self.is_electing else (self._move, self._elect)
        context.write(*(first(context) or second(context)))

    def _move(self, context: ControllerContext) -> list[MetadataRecord]:
        broker_id, records = _next_moves(context, self.first_topic)
        if records:
            session = context.soft.sessions.get(broker_id)
            if session is not None and session.shutdown_offset != NOT_SHUTTING_DOWN:
                last = context.state.next_offset + len(records) - 1
                context.soft = context.soft.with_session(broker_id, session._replace(shutdown_offset=last))
            schedule_pass(context, _last_topic(records))
        return records

    def _elect(self, context: ControllerContext) -> list[MetadataRecord]:
        if records := elections(context, first_topic=self.first_topic):
            schedule_pass(context, _last_topic(records), is_electing=True)
        return records


def moves_from(
    context: ControllerContext,
    broker_id: int,
    directories: Collection[Uuid] | None = None,
    first_topic: bytes = ZERO,
) -> list[MetadataRecord]:
    """Return the next batch of partition changes that remove a broker from ISRs and leadership.

    If `directories` is given, only the replicas in those log directories are removed.
    """
    condition = in_isr(broker_id) if directories is None else in_isr_on(broker_id, directories)
    keys = partitions_where(context.image, condition, first_topic)
    return _one_pass(
        context, leader_and_isr_updates(context, keys, remove=broker_id, limit=CHANGES_PER_PASS_MAX)
    )


def elections(
    context: ControllerContext, unfenced: int = NO_LEADER, first_topic: bytes = ZERO
) -> list[MetadataRecord]:
    """Return the next batch of elections for leaderless partitions.

    The broker whose id is `unfenced` is treated as active.
    """
    keys = partitions_where(context.image, has_no_leader, first_topic)
    return _one_pass(context, leader_and_isr_updates(context, keys, add=unfenced, limit=CHANGES_PER_PASS_MAX))


def resume_failover(context: ControllerContext) -> None:
    """Schedule a pass if the previous controller left a failover unfinished."""
    _, records = _next_moves(context)
    if records or elections(context):
        schedule_pass(context)


def _next_moves(context: ControllerContext, first_topic: bytes = ZERO) -> tuple[int, list[MetadataRecord]]:
    """Find the first broker whose offline replicas can leave an ISR.

    Return the broker and the first batch of its partition changes.
    """
    for broker_id, directories in _offline_replicas(context.image):
        if records := moves_from(context, broker_id, directories, first_topic):
            return broker_id, records
    return NO_LEADER, []


def _offline_replicas(image: MetadataImage) -> Iterator[tuple[int, list[Uuid] | None]]:
    """Yield each broker that has offline replicas, together with its failed directories.

    The directories are None if the whole broker is offline.
    """
    # Start with inactive brokers: they are the usual case, and can be found without a partition scan.
    yield from ((broker.id, None) for broker in image.brokers.sorted() if not broker.active)

    for broker_id, directories in sorted(replica_directories(image).items()):
        broker = image.brokers.get(broker_id)
        if broker is None:
            yield broker_id, None
        elif failed := [directory for directory in directories if not broker.has_online_directory(directory)]:
            yield broker_id, failed


def schedule_pass(
    context: ControllerContext, first_topic: bytes = ZERO, *, is_electing: bool = False
) -> None:
    """Schedule pass n + 1 to run when pass n - 1 is committed, where n is the current pass.

    Passes must not run far ahead of the quorum, because a heartbeat response has to wait for all earlier
    records to be committed.
    """
    event = ContinueFailover(first_topic, is_electing)
    context.set_timer(ContinueFailover.__name__, NEXT_PASS_MS, event, awaits_commit=True)


def _one_pass(context: ControllerContext, records: list[MetadataRecord]) -> list[MetadataRecord]:
    if len(records) == CHANGES_PER_PASS_MAX:
        schedule_pass(context, _last_topic(records))
    return records


def _last_topic(records: list[MetadataRecord]) -> bytes:
    change = records[-1].message
    assert isinstance(change, PartitionChangeRecord), "a pass writes no other records"
    return change.topic_id
