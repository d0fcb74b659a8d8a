"""A standby that has run for a long time needs no more memory or recovery time than a new one."""

import pytest

from ottla.backup.restoring import replica
from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.topics import create_topic
from ottla.server.core.log.producers.state import PRODUCER_EXPIRATION_MS
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.sim.checkers.whole_node import partitions_of
from tests.backup.site import ADDRESS, VITALS, Site, on_site
from tests.backup.test_standby import SecondSite, follow_after
from tests.sim.planted.planting import instead

pytestmark = pytest.mark.integration

_SMALL = str(1024**2)
_LARGE = str(1024**3)
_VALUES = ["x" * 600_000] * 2
"""Together, they exceed a small segment."""


async def segments_after_promotion(site: Site) -> list[int]:
    """Let a standby follow two writes, promote it, and return the base offsets of its non-empty segments."""
    standby = await follow_after(site, *[lambda: site.write(*_VALUES)] * 2)
    await standby.promote()
    assert list((await site.values()).values()) == _VALUES * 2

    partition = partitions_of(site.machine.running).find(*VITALS)
    assert partition is not None
    return [segment.base_offset for segment in partition.log.segments if segment.size]


@on_site(log_segment_bytes=_SMALL)
async def test_a_standby_uses_the_segment_size_in_its_properties(site: Site) -> None:
    assert await segments_after_promotion(site) == [0, 2]


@on_site(log_segment_bytes=_LARGE)
async def test_a_cluster_wide_segment_size_overrides_the_properties(site: Site) -> None:
    await cluster_of(site.admin).call(alter_configs(ALL_BROKERS, {"log.segment.bytes": _SMALL}, []))
    assert await segments_after_promotion(site) == [0, 2]


@on_site(log_segment_bytes=_SMALL)
async def test_a_topic_keeps_its_own_segment_size(site: Site) -> None:
    await cluster_of(site.admin).call(create_topic(VITALS.topic, configs={"segment.bytes": _LARGE}))
    assert await segments_after_promotion(site) == [0]


@on_site()
async def test_a_restore_accepts_a_chunk_that_is_larger_than_a_segment(site: Site) -> None:
    await site.write(*_VALUES * 3)
    await cluster_of(site.admin).call(alter_configs(ALL_BROKERS, {"log.segment.bytes": _SMALL}, []))
    await site.back_up()
    await site.lose_and_restore()
    assert list((await site.values()).values()) == _VALUES * 3


@on_site()
async def test_a_standby_forgets_completed_transactions_both_when_following_and_when_recovering(
    site: Site,
) -> None:
    second_site = SecondSite(site)
    async with Producer(**ADDRESS, transactional_id="billing") as producer:
        for _ in range(5):
            async with producer.transaction():
                await producer.send(VITALS.topic, "x")
    await site.back_up()

    for phase in ("following", "recovering"):
        standby = second_site.process()
        await standby.catch_up()
        logs = [log for stage in standby._stages for log in stage._open.values() if log.partition == VITALS]
        assert [log.first_unstable_offset for log in logs] == [None], phase
        second_site.machine.disk.cut_power()


@on_site()
async def test_a_standby_forgets_producers_that_have_expired(site: Site) -> None:
    standby = SecondSite(site).process()
    now_ms = replica.now().wall_ms

    with instead(replica, "wall_ms", lambda: now_ms):
        for _ in range(3):
            await site.write("x")  # with a new producer
            await site.back_up()
            await standby.catch_up()
            now_ms += PRODUCER_EXPIRATION_MS

    logs = [log for stage in standby._stages for log in stage._open.values() if log.partition == VITALS]
    assert [len(log.producers()) for log in logs] == [1]
