"""Tests that no recurring event makes a node's memory grow without bound."""

import asyncio
from collections import Counter
from contextlib import aclosing

import pytest

from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.loop import context_of, host_of
from ottla.sim.machine import SimMachine
from tests.sim.growth.events import EVENTS, Event, Occurrences
from tests.sim.growth.sizes import container_sizes, steady_growth
from tests.sim.scenarios.object_store import SimStore
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

BOUNDS = {
    "OffsetIndex.": "the size of a segment",
    "TimeIndex.": "the size of a segment",
    "Segment._positions": "64 entries",
    "LeaderEpochs._entries": "one entry per election, until retention deletes its records",
    "LogView.epoch_starts": "the same, for the metadata log",
    "Downloads._cache": "128 MiB",
    "OffsetFile.": "one entry per partition",
    "ClientConnection.": "the open connections, which count as Dialer._channels",
    "Deadlines._heap": "1,024 cancelled entries. Pending ones count as Deadline.action",
    "FetchSession": "max.incremental.fetch.session.cache.slots",
    "Partition._watchers": "one entry per fetch session",
    "Partition._append_watchers": "one entry per fetch session",
    "StandardAuthorizer._decisions": "10,000 entries",
    "QuotaManager._by_client": "10,000 entries",
    "QuotaManager._rates": "10,000 entries",
    "Rate._samples": "quota.window.num",
}
"""The only containers that may grow during a test, by name prefix, and what limits each of them."""

_OCCURRENCES = 10
_EXPIRY_S = 12
"""Long enough for unused ids and deleted files to expire."""
_GROUP_EXPIRY_S = 70
# Retention and segment sizes keep their defaults, because rolling and deleting segments would hide growth.
# Ids and groups expire within a minute instead of days, so the test shows that they leave nothing behind.
_SETTINGS = {
    "log.dirs": "/one,/two",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "transaction.state.log.num.partitions": "3",
    "share.coordinator.state.topic.num.partitions": "1",
    "log.segment.delete.delay.ms": "1000",
    "log.initial.task.delay.ms": "1000",
    "log.cleaner.backoff.ms": "2000",
    "log.retention.check.interval.ms": "2000",
    "offsets.retention.minutes": "1",
    "offsets.retention.check.interval.ms": "2000",
    "producer.id.expiration.ms": "5000",
    "producer.id.expiration.check.interval.ms": "2000",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "2000",
}
_EXTRA_SETTINGS = {
    "new transactional ids": {"transactional.id.expiration.ms": "5000"},
    "tiered storage": {
        "ottla.remote.log.storage.url": "/store",
        "remote.log.manager.task.interval.ms": "500",
        "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    },
}


def sizes_on(cluster: SmallCluster, machine: SimMachine) -> Counter[str]:
    """Measure a node, and whatever its timers keep alive."""
    timers = [
        timer
        for timer in cluster.world.loop._scheduled
        if host_of(timer) == machine.host and not timer.cancelled()
    ]
    return container_sizes({"node": machine.running, "timers": timers})


def unbounded_growth(
    event: Event, settings: dict[str, str], pause_s: float
) -> dict[str, dict[str, list[int]]]:
    """Run a warm-up round and two more rounds. Return the sizes that kept growing, by name and host."""
    rounds: dict[str, list[Counter[str]]] = {}

    async def run(cluster: SmallCluster) -> None:
        async with aclosing(event(cluster)) as occurrences:
            for _ in range(3):
                for _ in range(_OCCURRENCES):
                    await asyncio.wait_for(anext(occurrences), 120)
                await asyncio.sleep(pause_s)
                for machine in cluster.members.machines:
                    rounds.setdefault(machine.host, []).append(sizes_on(cluster, machine))

    in_a_cluster(run, _SETTINGS | settings, controllers=3, object_store=SimStore())

    found: dict[str, dict[str, list[int]]] = {}
    for host, sizes in rounds.items():
        for name, history in steady_growth(*sizes).items():
            if not name.startswith(tuple(BOUNDS)):
                found.setdefault(name, {})[host] = history
    return found


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=[] if name == "committed transactions" else pytest.mark.slow)
        for name in EVENTS
    ],
)
def test_a_recurring_event_leaves_nothing_behind(name: str) -> None:
    pause_s = _GROUP_EXPIRY_S if "group members" in name else _EXPIRY_S
    assert unbounded_growth(EVENTS[name], _EXTRA_SETTINGS.get(name, {}), pause_s) == {}


@pytest.mark.interpreted
@pytest.mark.slow
def test_a_follower_that_retains_completed_transactions_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(PartitionLog, "checkpoint_producers", lambda self, high_watermark: None)

    found = unbounded_growth(EVENTS["committed transactions"], {}, _EXPIRY_S)

    assert any(name.startswith("UnreplicatedTransactions.") for name in found)


@pytest.mark.slow
def test_a_timer_leak_on_one_controller_is_detected() -> None:
    async def leak(cluster: SmallCluster) -> Occurrences:
        entries: dict[str, list[int]] = {"nested": []}
        cluster.world.loop.call_later(3600, entries.clear, context=context_of("controller-3"))
        while True:
            entries["nested"].append(0)
            yield

    found = unbounded_growth(leak, {}, _EXPIRY_S)
    assert [list(hosts) for hosts in found.values()] == [["controller-3"]]
