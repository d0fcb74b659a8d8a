"""Checks one consumer group's assignments and committed offsets, as its members see them.

If clients can reach a coordinator but controllers and brokers can't, that coordinator never learns that it
has been replaced. It keeps returning stale offsets, just as it would in Apache Kafka, so we don't check its
responses.
"""

from collections.abc import Callable, Iterable

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import Coordinator, RetriableError
from ottla.net.channel import Disconnected
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.register import Register
from ottla.sim.invariants import Invariant, Violation

GROUP = "team"


class GroupChecker:
    """Records and checks what the group's members see."""

    def __init__(self, partitions: Iterable[TopicPartition], coordinator: Callable[[], str | None]) -> None:
        """Create the checker. `coordinator` returns the host of the group's newest coordinator."""
        self._coordinator = coordinator
        self.committed = {partition: Register() for partition in partitions}
        self.values: set[bytes] = set()
        """All values that members have read."""
        self._owners: dict[tuple[int, TopicPartition], str] = {}

    def record_owner(self, member: str, generation: int, partitions: Iterable[TopicPartition]) -> None:
        """Record that a member owns these partitions in this generation. Raises Violation."""
        for partition in partitions:
            owner = self._owners.setdefault((generation, partition), member)
            if owner != member:
                raise Violation(
                    Invariant.EXCLUSIVE_ASSIGNMENT,
                    f"{partition} belongs to {owner} and {member} in generation {generation}",
                )

    async def knows_newest_coordinator(self, client: Cluster) -> bool:
        """Return whether the client sends its requests to the group's newest coordinator."""
        try:
            return (await client.channel(Coordinator(GROUP))).host == self._coordinator()
        except (Disconnected, RetriableError):
            return False

    def check_commit(self, partition: TopicPartition, offset: int | None, asked_s: float) -> None:
        """Check a committed offset that a client requested at `asked_s`. Raises Violation."""
        register = self.committed[partition]
        if not register.may_be_read(offset, asked_s):
            acknowledged = [write.value for write in register.writes if write.acknowledged_s < asked_s]
            raise Violation(
                Invariant.COMMITTED_OFFSETS,
                f"offset-loss: the committed offset of {partition} was {offset} "
                f"after commits {acknowledged[-3:]}",
            )
