"""A simulated controller that makes the same decisions as Kafka's and commits them immediately."""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.replication.leader import IsrResponse, ProposeIsr
from tests.server.core.replication.a_partition import Cluster, a_state

NO_LEADER = -1


class Metadata(NamedTuple):
    """The metadata that a broker has read."""

    partition: PartitionRegistration
    brokers: BrokersImage


class Controller:
    """Stores all states of the partition in `history`, which brokers read with a delay."""

    def __init__(self) -> None:
        self._cluster = Cluster()
        self.history = [Metadata(a_state(), self._cluster.image)]

    @property
    def partition(self) -> PartitionRegistration:
        return self.history[-1].partition

    def epoch_of(self, broker: int) -> int:
        """Return the epoch of the latest incarnation of a broker."""
        known = self._cluster.image.get(broker)
        assert known is not None
        return known.epoch

    def fence(self, broker: int) -> None:
        """Fence a broker. The last replica in sync stays in the ISR, and leads again when it is unfenced."""
        self._cluster.change(broker, fenced=True)
        isr = self.partition.isr
        self._decide(tuple(each for each in isr if each != broker) or isr)

    def unfence(self, broker: int) -> None:
        """Unfence a broker."""
        self._cluster.change(broker, fenced=False)
        self._decide(self.partition.isr)

    def register(self, broker: int) -> None:
        """Register a new incarnation of a broker."""
        self.fence(broker)
        self._cluster.change(broker, epoch=self.epoch_of(broker) + 1)
        self.unfence(broker)

    def hand_over(self, broker: int) -> None:
        """Elect another leader, if it is in sync."""
        if broker in self.partition.isr and self._is_active(broker):
            self._decide(self.partition.isr, leader=broker)

    def respond(self, sender: int, leader_epoch: int, proposal: ProposeIsr) -> IsrResponse:
        """Return the response to AlterPartition."""
        error = self._refusal(sender, leader_epoch, proposal)
        if error is ErrorCode.NONE:
            self._decide(tuple(sorted(proposal.isr)))
        now = self.partition
        return IsrResponse(proposal, error, now.leader_epoch, now.partition_epoch, now.isr)

    def _refusal(self, sender: int, leader_epoch: int, proposal: ProposeIsr) -> ErrorCode:
        if (sender, leader_epoch) != (self.partition.leader, self.partition.leader_epoch):
            return ErrorCode.FENCED_LEADER_EPOCH
        if proposal.partition_epoch != self.partition.partition_epoch:
            return ErrorCode.INVALID_UPDATE_VERSION
        for broker, epoch in proposal.members:
            if not self._is_active(broker) or epoch not in (-1, self.epoch_of(broker)):
                return ErrorCode.INELIGIBLE_REPLICA
        return ErrorCode.NONE

    def _is_active(self, broker: int) -> bool:
        return self._cluster.image.is_active(broker)

    def _decide(self, isr: tuple[int, ...], leader: int = NO_LEADER) -> None:
        """Set the ISR and elect a leader: `leader` or the current one if possible, else the first in sync."""
        now = self.partition
        able = [each for each in now.replicas if each in isr and self._is_active(each)]
        requested = now.leader if leader == NO_LEADER else leader
        leader = requested if requested in able else next(iter(able), NO_LEADER)
        state = now._replace(isr=isr, leader=leader, leader_epoch=now.leader_epoch + (leader != now.leader))
        if state != now:
            state = state._replace(partition_epoch=now.partition_epoch + 1)
        self.history.append(Metadata(state, self._cluster.image))
