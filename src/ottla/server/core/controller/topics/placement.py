"""Places the replicas of new partitions, striped over racks and brokers (`StripedReplicaPlacer`).

Leaders are spread evenly over all unfenced brokers. A partition's replicas are placed in different racks, as
long as there are enough racks. Fenced brokers are used only if there are too few unfenced ones.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple, TypeVar

from ottla.host.ports import Entropy
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.metadata.brokers import BrokersImage

Item = TypeVar("Item")


class UsableBroker(NamedTuple):
    """A broker on which new replicas can be placed."""

    id: int
    rack: str | None
    fenced: bool


def usable_brokers(brokers: BrokersImage) -> list[UsableBroker]:
    """Return the brokers on which new replicas may be placed: those with a directory that isn't cordoned.

    A broker that is shutting down counts as fenced. Kafka leaves it out instead, so three brokers can't
    create a topic with three replicas during a rolling restart.
    """
    return [
        UsableBroker(broker.id, broker.rack, broker.fenced or broker.in_controlled_shutdown)
        for broker in brokers.sorted()
        if broker.has_uncordoned_directory
    ]


def place_replicas(
    brokers: Sequence[UsableBroker], partitions: int, replication_factor: int, entropy: Entropy
) -> list[tuple[int, ...]]:
    """Return each partition's replicas, leader first. Raises ApiError if there are too few brokers."""
    unfenced = sum(not broker.fenced for broker in brokers)
    if replication_factor <= 0:
        raise _placement_error(
            f"Invalid replication factor {replication_factor}: the replication factor must be positive."
        )
    if unfenced == 0:
        raise _placement_error(
            "All brokers are currently fenced, or have all their log directories cordoned."
        )
    if replication_factor > len(brokers):
        raise _placement_error(
            f"The target replication factor of {replication_factor} cannot be reached because only "
            f"{len(brokers)} broker(s) are registered or some brokers have all their log directories "
            "cordoned."
        )

    stripes = _Stripes(brokers, unfenced, entropy)
    return [stripes.next(replication_factor) for _ in range(partitions)]


def _placement_error(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REPLICATION_FACTOR, message)


class _Ring:
    """A circular list of brokers.

    A stripe is the placement of one partition. Each stripe goes around the ring at most once, and starts one
    broker later than the previous stripe.
    """

    __slots__ = ("_brokers", "_given", "_start", "_stripe")

    def __init__(self, brokers: Iterable[int], entropy: Entropy) -> None:
        self._brokers = sorted(brokers)
        self._start = entropy.below(len(self._brokers)) if self._brokers else 0
        self._stripe = 0
        self._given = 0

    def next(self, stripe: int) -> int | None:
        """Return the next broker for this stripe, or None once the stripe has used every broker."""
        if not self._brokers:
            return None

        if stripe != self._stripe:
            self._stripe = stripe
            self._given = 0
            self._start = (self._start + 1) % len(self._brokers)

        if self._given == len(self._brokers):
            return None
        broker = self._brokers[(self._start + self._given) % len(self._brokers)]
        self._given += 1
        return broker

    def shuffle(self, entropy: Entropy) -> None:
        _shuffle(self._brokers, entropy)


class _Rack(NamedTuple):
    fenced: _Ring
    unfenced: _Ring

    def next(self, stripe: int) -> int | None:
        broker = self.unfenced.next(stripe)
        return self.fenced.next(stripe) if broker is None else broker


class _Stripes:
    """Generates the replica list for each partition in turn."""

    def __init__(self, brokers: Sequence[UsableBroker], unfenced: int, entropy: Entropy) -> None:
        # Brokers without a rack count as one rack, which sorts before all other racks.
        names = sorted({broker.rack for broker in brokers}, key=lambda rack: (rack is not None, rack or ""))
        self._by_name = tuple(_rack(brokers, name, entropy) for name in names)
        self._racks = list(self._by_name)
        self._unfenced = unfenced
        self._entropy = entropy
        self._stripe = 0
        self._first_rack = entropy.below(len(self._racks))

    def next(self, replication_factor: int) -> tuple[int, ...]:
        if self._stripe == self._unfenced > 1:
            self._reshuffle()

        leader_rack, leader = self._leader()
        replicas = [leader]
        rack = self._first_rack
        skip = leader_rack
        while len(replicas) < replication_factor:
            if rack == skip:
                # Skip the leader's rack once, so that the next replica is in another rack.
                skip = -1
            else:
                broker = self._racks[rack].next(self._stripe)
                if broker is not None:
                    replicas.append(broker)
            rack = (rack + 1) % len(self._racks)

        self._stripe += 1
        self._first_rack = (self._first_rack + 1) % len(self._racks)
        return tuple(replicas)

    def _leader(self) -> tuple[int, int]:
        """Return the first rack with an unfenced broker, and that broker."""
        for step in range(len(self._racks)):
            rack = (self._first_rack + step) % len(self._racks)
            broker = self._racks[rack].unfenced.next(self._stripe)
            if broker is not None:
                return rack, broker
        raise AssertionError("some broker is unfenced")

    def _reshuffle(self) -> None:
        """Reshuffle after every unfenced broker has had a turn as leader.

        This keeps assignments from repeating.
        """
        _shuffle(self._racks, self._entropy)
        for rack in self._by_name:
            rack.fenced.shuffle(self._entropy)
            rack.unfenced.shuffle(self._entropy)
        self._stripe = 0


def _rack(brokers: Sequence[UsableBroker], name: str | None, entropy: Entropy) -> _Rack:
    members = [broker for broker in brokers if broker.rack == name]
    return _Rack(
        fenced=_Ring((broker.id for broker in members if broker.fenced), entropy),
        unfenced=_Ring((broker.id for broker in members if not broker.fenced), entropy),
    )


def _shuffle(items: list[Item], entropy: Entropy) -> None:
    for last in range(len(items) - 1, 0, -1):
        other = entropy.below(last + 1)
        items[last], items[other] = items[other], items[last]
