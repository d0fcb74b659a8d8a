"""Tests that retention gives readers time for records that are already old when they are written."""

import asyncio
from collections.abc import Awaitable, Callable
from random import Random

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.records import delete_records
from ottla.client.producer import Producer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.sim.scenarios.tiering.store import SimObjects
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration

_SETTINGS = {
    "ottla.remote.log.storage.url": "/store",
    "remote.log.manager.task.interval.ms": "1000",
    "log.retention.check.interval.ms": "1000",
    "log.initial.task.delay.ms": "0",
    "log.cleaner.backoff.ms": "1000",
}
_SMALL_SEGMENTS = {"internal.segment.bytes": "300"}
_TOPICS = {
    "plain": {},
    "compacted": {"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "0", **_SMALL_SEGMENTS},
    "tiered": {"remote.storage.enable": "true", "local.retention.ms": "1000", **_SMALL_SEGMENTS},
}
_YEAR_DAYS = 365
_DAY_MS = 86_400_000


class Days:
    """A cluster in which days pass quickly, with the topic `ORDERS`."""

    def __init__(self, cluster: SmallCluster) -> None:
        self.cluster = cluster
        self._written = 0

    @property
    def start_offset(self) -> int:
        return replica_at(self.cluster.brokers[0]).log.log_start_offset

    async def write(self, count: int, *, age_days: float) -> None:
        timestamp = self.cluster.brokers[0].clock.now().wall_ms - int(age_days * _DAY_MS)
        async with Producer(**self.cluster.members.settings("importer")) as producer:
            for _ in range(count):
                self._written += 1
                await producer.send(
                    ORDERS.topic, b"x" * 100, key=b"%d" % self._written, timestamp_ms=timestamp
                )

    async def wait(self, days: float) -> None:
        for machine in self.cluster.members.machines:
            machine.clock_error_s += days * 86_400
        await asyncio.sleep(8)

    async def configure(self, configs: dict[str, str]) -> None:
        topic = ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic)
        await self.cluster.client.call(alter_configs(topic, configs, []))


def with_topic(configs: dict[str, str], check: Callable[[Days], Awaitable[None]]) -> None:
    async def run(cluster: SmallCluster) -> None:
        days = Days(cluster)
        await days.configure(configs)
        await check(days)

    in_a_cluster(run, _SETTINGS, object_store=SimObjects(Random(1), ()))


@pytest.mark.parametrize(("retention_days", "kept_days"), [(1, 1), (7, 7), (30, 7)])
@pytest.mark.parametrize("topic", _TOPICS)
def test_old_records_stay_for_the_retention_or_a_week_after_they_were_written(
    topic: str, retention_days: int, kept_days: int
) -> None:
    async def check(days: Days) -> None:
        await days.write(6, age_days=_YEAR_DAYS)
        await days.wait(0)
        await days.wait(kept_days - 0.1)
        assert days.start_offset == 0

        await days.wait(0.2)
        assert days.start_offset == 6

    with_topic({"retention.ms": str(retention_days * _DAY_MS), **_TOPICS[topic]}, check)


@pytest.mark.parametrize("topic", _TOPICS)
def test_current_records_expire_on_time_although_they_are_compacted_or_uploaded_later(topic: str) -> None:
    async def check(days: Days) -> None:
        await days.write(4, age_days=0)
        await days.wait(0.9)
        if topic == "compacted":
            await days.write(4, age_days=0)  # makes the cleaner rewrite the first segments
            await days.wait(0)

        await days.wait(0.2)
        assert days.start_offset >= 3

    late_upload = {"local.retention.ms": str(_DAY_MS // 2), "internal.segment.bytes": "100000"}
    configs = _TOPICS[topic] | (late_upload if topic == "tiered" else {})
    with_topic({"retention.ms": str(_DAY_MS), **configs}, check)


def test_a_device_whose_clock_stands_still_does_not_keep_its_first_records_forever() -> None:
    async def check(days: Days) -> None:
        for elapsed in range(8):
            await days.write(1, age_days=_YEAR_DAYS + elapsed / 2)
            await days.wait(0.5)
        assert 4 <= days.start_offset < 8

    with_topic({"retention.ms": str(_DAY_MS), "segment.ms": str(_DAY_MS)}, check)


def test_a_write_by_a_clock_that_was_far_ahead_does_not_delay_retention() -> None:
    async def check(days: Days) -> None:
        await days.wait(_YEAR_DAYS)
        await days.write(1, age_days=2 * _YEAR_DAYS)
        await days.wait(-_YEAR_DAYS)
        assert days.start_offset == 1

    with_topic({"retention.ms": str(7 * _DAY_MS)}, check)


def test_recent_writes_do_not_delay_the_size_limit_or_delete_records() -> None:
    async def check(days: Days) -> None:
        await days.write(8, age_days=_YEAR_DAYS)
        await days.cluster.client.call(delete_records(days.cluster.brokers[0].config.node_id, {ORDERS: 2}))
        await days.wait(0)
        assert replica_at(days.cluster.brokers[0]).log.segments.first.base_offset == 2

        await days.configure({"retention.bytes": "1"})
        await days.wait(0)
        assert days.start_offset == 7

    with_topic(_SMALL_SEGMENTS, check)


def test_recent_writes_do_not_delay_local_retention() -> None:
    async def check(days: Days) -> None:
        await days.write(6, age_days=_YEAR_DAYS)
        await asyncio.sleep(60)
        log = replica_at(days.cluster.brokers[0]).log
        assert (log.log_start_offset, log.local_start_offset) == (0, 6)

    with_topic(_TOPICS["tiered"] | {"local.retention.ms": str(_DAY_MS)}, check)
