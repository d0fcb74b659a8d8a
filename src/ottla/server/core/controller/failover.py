"""Moves partitions away from brokers that leave, and gives leaders to partitions when brokers return.

One decision changes only a few hundred partitions, and `ContinueFailover` changes the rest in further passes.
A decision on tens of thousands would take so long that the quorum elects another controller before the
records are committed, and the next controller would fail in the same way.
"""

from typing import Final, NamedTuple

from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership import leader_and_isr_updates
from ottla.server.core.controller.partition_search import has_no_leader, in_isr, partitions_where
from ottla.server.core.controller.sessions import NOT_SHUTTING_DOWN
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.metadata.record import MetadataRecord

CHANGES_PER_PASS_MAX: Final = 250
_NEXT_PASS_MS: Final = 10


class ContinueFailover(NamedTuple):
    """Do the next pass. It depends only on the image, so a new controller can continue too."""

    def decide(self, context: ControllerContext) -> None:
        for broker in context.image.brokers.sorted():
            records = [] if broker.active else moves_from(context, broker.id)
            if records:
                session = context.soft.session(broker.id, broker.epoch)
                if session.shutdown_offset != NOT_SHUTTING_DOWN:
                    last = context.state.next_offset + len(records) - 1
                    context.soft = context.soft.with_session(
                        broker.id, session._replace(shutdown_offset=last)
                    )
                context.write(*records)
                _schedule_pass(context)
                return
        context.write(*elections(context))


def moves_from(context: ControllerContext, broker_id: int) -> list[MetadataRecord]:
    """Return the first changes that remove a broker from ISRs, and replace it as leader."""
    keys = partitions_where(context.image, in_isr(broker_id))
    return _one_pass(
        context, leader_and_isr_updates(context, keys, remove=broker_id, limit=CHANGES_PER_PASS_MAX)
    )


def elections(context: ControllerContext, unfenced: int = NO_LEADER) -> list[MetadataRecord]:
    """Return the first changes for partitions without a leader. The broker `unfenced` counts as active."""
    keys = partitions_where(context.image, has_no_leader)
    return _one_pass(context, leader_and_isr_updates(context, keys, add=unfenced, limit=CHANGES_PER_PASS_MAX))


def resume_failover(context: ControllerContext) -> None:
    """Schedule a pass if the previous controller has left changes undone."""
    inactive = (broker.id for broker in context.image.brokers.sorted() if not broker.active)
    if any(moves_from(context, broker_id) for broker_id in inactive) or elections(context):
        _schedule_pass(context)


def _schedule_pass(context: ControllerContext) -> None:
    context.set_timer(ContinueFailover.__name__, _NEXT_PASS_MS, ContinueFailover())


def _one_pass(context: ControllerContext, records: list[MetadataRecord]) -> list[MetadataRecord]:
    if len(records) == CHANGES_PER_PASS_MAX:
        _schedule_pass(context)
    return records
