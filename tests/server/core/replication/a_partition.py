"""Helpers for testing a partition with replicas on brokers 1, 2 and 3. Broker 1 is the leader."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any

from ottla.protocol.ids import BrokerId, Offset
from ottla.protocol.uuid import ZERO
from ottla.server.core.metadata.brokers import BrokerRegistration, BrokersImage
from ottla.server.core.metadata.partitions import MIGRATING, LeaderRecoveryState, PartitionRegistration
from ottla.server.core.replication.leader import Fetched, LeaderReplica, ProposeIsr
from ottla.server.core.state_machine.maps import PersistentMap
from tests.server.core.log.a_log import at

LAG_MAX_MS = 30_000
EPOCH = 10
"""The epoch of each broker."""


def a_state(isr: tuple[int, ...] = (1, 2, 3), partition_epoch: int = 0, **more: Any) -> PartitionRegistration:
    state = PartitionRegistration(
        replicas=(1, 2, 3),
        directories=(MIGRATING,) * 3,
        isr=isr,
        removing_replicas=(),
        adding_replicas=(),
        leader=1,
        leader_recovery_state=LeaderRecoveryState.RECOVERED,
        leader_epoch=5,
        partition_epoch=partition_epoch,
    )
    return state._replace(**more)


class Cluster:
    """Three active brokers, whose state a test can change."""

    def __init__(self) -> None:
        self.image = BrokersImage(
            PersistentMap(
                (each, BrokerRegistration(each, EPOCH, ZERO, (), PersistentMap(), fenced=False))
                for each in (1, 2, 3)
            )
        )

    def change(self, broker: int, **changes: Any) -> None:
        known = self.image.get(broker)
        assert known is not None
        self.image = BrokersImage(self.image.brokers.set(broker, known._replace(**changes)))

    def unregister(self, broker: int) -> None:
        self.image = BrokersImage(self.image.brokers.remove(broker))


def a_leader(
    isr: tuple[int, ...] = (1, 2, 3),
    *,
    log_end: int = 0,
    high_watermark: int = 0,
    min_isr: int = 1,
    cluster: Cluster | None = None,
    last_fetch_ms: Mapping[int, int] = MappingProxyType({}),
) -> LeaderReplica:
    known = cluster or Cluster()
    return LeaderReplica(
        BrokerId(1),
        a_state(isr),
        high_watermark=Offset(high_watermark),
        log_end=Offset(log_end),
        min_insync_replicas=min_isr,
        lag_max_ms=LAG_MAX_MS,
        brokers=lambda: known.image,
        last_fetch_ms=last_fetch_ms,
        now=at(0),
    )


def fetch(
    leader: LeaderReplica, follower: int, offset: int, ms: int = 0, epoch: int = EPOCH
) -> list[frozenset[int]]:
    """Record a fetch of `follower` at `offset`, and return the proposed ISRs."""
    effects = leader.step(Fetched(follower, epoch, offset, 0), at(ms))
    return [effect.isr for effect in effects if isinstance(effect, ProposeIsr)]
