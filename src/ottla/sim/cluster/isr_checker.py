"""Checks the maximal ISR and the high watermark of every partition leader."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.replication.leader import LeaderReplica
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine


class _LeaderState(NamedTuple):
    """A leader's state as of the last check."""

    partition_epoch: int
    is_short: bool
    """Whether the ISR was smaller than `min.insync.replicas`."""
    high_watermark: int


class IsrChecker:
    """Checks every partition leader, comparing its current state with its state at the previous check."""

    def __init__(self) -> None:
        self._last: dict[LeaderReplica, _LeaderState] = {}

    def check(self, controllers: Sequence[SimMachine], brokers: Sequence[SimMachine]) -> None:
        """Check all leaders. Raises Violation."""
        image = newest_image(controllers)
        last = self._last
        self._last = {}

        for machine in brokers:
            if machine.node is None or machine.node.services is None:
                continue
            for partition in broker_of(machine.node).partitions:
                if partition.leader is None:
                    continue
                self._last[partition.leader] = seen = _state_of(partition, partition.leader)
                if partition.leader in last:
                    _check_high_watermark(machine.host, partition, last[partition.leader], seen)
                if image is not None:
                    _check_isr(machine.host, partition, partition.leader, image)


def newest_image(controllers: Sequence[SimMachine]) -> MetadataImage | None:
    """Return the active controller's committed metadata, or None if there is no active controller."""
    replicas = [controller.node.replica for controller in controllers if controller.node is not None]
    leading = [
        replica for replica in replicas if replica and isinstance(replica.driver.core.replica.state, Leader)
    ]
    newest = max(leading, key=lambda replica: replica.driver.core.epoch, default=None)
    return None if newest is None else newest.metadata.image


def _state_of(partition: Partition, leader: LeaderReplica) -> _LeaderState:
    is_short = len(leader.isr) < partition.log.config.min_insync_replicas
    return _LeaderState(leader.partition_epoch, is_short, leader.high_watermark)


def _check_high_watermark(host: str, partition: Partition, last: _LeaderState, seen: _LeaderState) -> None:
    topic_partition = partition.topic_partition
    if seen.high_watermark < last.high_watermark:
        raise Violation(
            Invariant.HIGH_WATERMARK,
            f"{host} decreased the high watermark of {topic_partition} "
            f"from {last.high_watermark} to {seen.high_watermark}",
        )

    unchanged = seen.partition_epoch == last.partition_epoch and seen.is_short and last.is_short
    if unchanged and seen.high_watermark > last.high_watermark:
        raise Violation(
            Invariant.HIGH_WATERMARK,
            f"{host} committed {topic_partition}@{last.high_watermark} "
            "with fewer replicas in sync than required",
        )


def _check_isr(host: str, partition: Partition, leader: LeaderReplica, image: MetadataImage) -> None:
    """Check that the leader's ISR, together with any proposed change, covers the controller's ISR."""
    topic = image.topics.by_id(partition.topic_id)
    state = None if topic is None else topic.partitions.get(partition.topic_partition.partition)
    if state is None or state.leader_epoch != leader.epoch or state.partition_epoch < leader.partition_epoch:
        return

    proposal = leader._proposal  # noqa: SLF001  only this checker needs it
    maximal_isr = leader.isr | (frozenset() if proposal is None else proposal.isr)
    if not maximal_isr.issuperset(state.isr):
        raise Violation(
            Invariant.MAXIMAL_ISR,
            f"{host} waits for {sorted(maximal_isr)} of {partition.topic_partition}, "
            f"but {sorted(state.isr)} can be elected",
        )
