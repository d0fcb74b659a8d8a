"""Tiered history is copied to the mirror once, and a restored cluster serves it from there."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any

import pytest

from ottla.backup.copying.series_history import describe_holes
from ottla.backup.copying.status import StatusReporter
from ottla.backup.errors import BackupError, ClusterReplaced
from ottla.backup.mirror.hand_over import HandOver
from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.mirror.stores import open_tier
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point, format_point_time
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.tier_check import TierCheck
from ottla.backup.restoring.topic import TopicRestore
from ottla.backup.verification import is_restorable, verify
from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.protocol.errors import KafkaError
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.server.config.tiering import URL, store_settings
from ottla.server.core.controller.topics import delete_topics as topic_deletion
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.backup.site import ADDRESS, VITALS, Site
from tests.backup.test_standby import SecondSite
from tests.sim.scenarios.object_store import SimStore
from tests.sim.scenarios.recovery.second_site import CountingStore

pytestmark = pytest.mark.integration

_SETTINGS = {
    "ottla.remote.log.storage.url": "/store",
    "remote.log.manager.task.interval.ms": "2000",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
}
_TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "3000"}
_NAMES = ["Zacarias", "Luis", "Ana", "Eva"]


class TieredSite(Site):
    """Each record has a segment of its own. After a loss, the node has the mirror as its store."""

    def __init__(self, world: SimWorld, settings: dict[str, str]) -> None:
        super().__init__(world, _SETTINGS | settings)
        self.tier = self.machine.object_store = SimStore()
        self.mirror = CountingStore()
        self.settings = store_settings(self.machine.config.values)

    async def admit(self, *names: str) -> None:
        await self.write(*(name.ljust(2_000) for name in names))
        await asyncio.sleep(5)

    async def names(self, topic: str = VITALS.topic) -> list[str]:
        return [value.strip() for value in (await self.values(topic)).values()]

    async def back_up(self, **options: Any) -> Manifest:
        return await super().back_up(
            **{"mirror": MirrorStores(self.settings, self.tier, self.mirror)} | options
        )

    def lose_disk(self) -> None:
        super().lose_disk()
        self.machine.object_store = self.mirror

    async def hand_over(self, store: SimStore, *, has_backup: bool = True) -> HandOver:
        backup = await Repository.open(self.store, None) if has_backup else None
        handing = HandOver(cluster_of(self.admin), backup, store)
        await handing.check()
        await handing.run()
        return handing


def with_history(test: Callable[[TieredSite], Awaitable[None]], **settings: str) -> Callable[[], None]:
    async def run(world: SimWorld) -> None:
        site = TieredSite(world, settings)
        await site.machine.start()
        await site.admin.create_topic(VITALS.topic, 1, configs=_TIERED)
        await site.admit(*_NAMES)
        await asyncio.wait_for(test(site), 600)

    def simulate() -> None:
        world = SimWorld(1)
        world.run(run(world))

    return simulate


def keys_with(name: str, files: dict[str, bytes]) -> list[str]:
    return [key for key, content in files.items() if name.encode() + b"  " in content]


@with_history
async def test_history_is_served_without_being_copied_to_the_backup_or_local_disk(site: TieredSite) -> None:
    await site.back_up()
    await site.lose_and_restore()
    assert await site.names() == _NAMES
    assert not keys_with("Zacarias", site.store.objects | site.machine.disk.contents("/"))


@with_history
async def test_a_tiered_topic_is_restored_like_any_other_if_there_is_no_mirror(site: TieredSite) -> None:
    await site.back_up(mirror=None)
    await site.lose_and_restore()
    assert await site.names() == _NAMES


@with_history
async def test_history_is_not_mirrored_again_for_a_new_base_or_a_new_backup_url(site: TieredSite) -> None:
    await site.back_up()
    await site.back_up(needs_new_base=True)
    site.store = SimStore()
    stores = MirrorStores(site.settings, site.tier, site.mirror, takes_over=True)
    assert not (await site.back_up(mirror=stores)).restore_point.omissions
    assert site.mirror.repeats == 0


@with_history
async def test_a_deleted_topic_is_restored_with_its_history(site: TieredSite) -> None:
    point = await site.back_up()
    await site.admin.delete_topics([VITALS.topic])
    await asyncio.sleep(10)
    await site.back_up(needs_new_base=True, keep_ms=100_000)
    mirror = open_tier(site.settings, site.mirror)
    restore = TopicRestore(await site.repository(), point, "vitals", "vitals", mirror=mirror)
    await restore.prepare(site.admin)
    async with Producer(batch_size=100, **ADDRESS) as producer:
        await restore.run(site.admin, producer)
    assert await site.names() == _NAMES


@with_history
async def test_restoring_a_topic_with_history_requires_the_mirror(site: TieredSite) -> None:
    point = await site.back_up()
    with pytest.raises(BackupError, match="--tier FILE"):
        await TopicRestore(await site.repository(), point, "vitals", "copy").prepare(site.admin)


@with_history
async def test_restoring_to_a_point_before_a_deletion_recovers_the_deleted_records(site: TieredSite) -> None:
    point = await site.back_up()
    await site.admin.delete_records({VITALS: 3})
    await asyncio.sleep(10)
    await site.back_up()
    await site.lose_and_restore(point.point_ms)
    assert await site.names() == _NAMES


@with_history
async def test_a_deleted_segment_is_removed_from_the_mirror_when_its_last_series_expires(
    site: TieredSite,
) -> None:
    await site.back_up()
    await site.admin.delete_records({VITALS: 1})
    for _ in range(2):
        await asyncio.sleep(10)
        await site.back_up(keep_ms=8_000)
    assert not keys_with("Zacarias", site.mirror.objects)
    await site.lose_and_restore()
    assert await site.names() == _NAMES[1:]


@with_history
async def test_a_topic_that_is_no_longer_tiered_is_restored_with_its_local_records(site: TieredSite) -> None:
    await site.back_up()
    await site.admin.alter_configs(
        "vitals", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}
    )
    await asyncio.sleep(5)
    await site.back_up()
    names = await site.names()
    await site.lose_and_restore()
    assert await site.names() == names


@with_history
async def test_restore_points_continue_but_a_new_base_waits_while_the_mirror_is_unavailable(
    site: TieredSite,
) -> None:
    await site.back_up()
    site.mirror.is_available = False
    await site.admit("Rosa", "Juan")
    with suppress(TimeoutError):
        await asyncio.wait_for(site.back_up(follows=True, needs_new_base=True), 20)
    point = await find_point(await site.repository())
    assert point.series == 1
    assert "not mirrored" in point.restore_point.omissions[0]
    site.mirror.is_available = True
    await site.lose_and_restore()
    assert await site.names() == [*_NAMES, "Rosa", "Juan"]


@pytest.mark.parametrize(("lost", "offset"), [("Luis", 1), ("Ana", 2)])
def test_a_segment_lost_by_the_cluster_is_reported_and_does_not_block_a_new_base(
    lost: str, offset: int
) -> None:
    @with_history
    async def check(site: TieredSite) -> None:
        await site.tier.delete(keys_with(lost, site.tier.objects))
        omissions = (await site.back_up()).restore_point.omissions
        assert f"between the offsets {offset} and {offset}" in omissions[-1]
        await site.lose_and_restore()
        await site.admin.delete_records({VITALS: offset + 1})
        assert await site.names() == _NAMES[offset + 1 :]

    check()


@pytest.mark.parametrize("remedy", [None, "the right store", "delete-records"])
def test_a_full_copy_waits_while_the_tier_store_has_no_segments_for_a_topic(remedy: str | None) -> None:
    @with_history
    async def check(site: TieredSite) -> None:
        await site.back_up()
        await site.write("Rosa".ljust(2_000))
        await site.back_up()  # which copies this record from the broker's disk
        await site.admit("Juan")
        wrong = MirrorStores(site.settings, SimStore(), site.mirror)
        with suppress(TimeoutError):
            await asyncio.wait_for(site.back_up(follows=True, needs_new_base=True, mirror=wrong), 12)
        point = await find_point(await site.repository())
        assert point.series == 1
        assert "Full copies are waiting because the --tier store has no" in point.restore_point.omissions[1]
        if remedy == "delete-records":
            await site.admin.delete_records({VITALS: len(_NAMES) + 2})
            await asyncio.sleep(5)
            assert (await site.back_up(mirror=wrong)).series == 2
        elif remedy:
            assert (await site.back_up()).series == 2
        names = await site.names()
        await site.lose_and_restore()
        assert await site.names() == names

    check()


@pytest.mark.parametrize("lost", [["Zacarias"], ["Zacarias", "Ana"], _NAMES])
def test_missing_history_is_not_mistaken_for_expired_history_after_a_restore(lost: list[str]) -> None:
    @with_history
    async def check(site: TieredSite) -> None:
        await site.tier.delete([key for name in lost for key in keys_with(name, site.tier.objects)])
        await site.back_up()
        await site.lose_and_restore()
        with pytest.raises(KafkaError, match="corrupt"):
            await site.names()
        site.store = SimStore()
        point = await site.back_up(mirror=MirrorStores(site.settings, site.mirror, SimStore()))
        assert "lacks history of vitals-0 between the offsets 0" in point.restore_point.omissions[-1]

    check()


@with_history
async def test_a_point_that_does_not_know_the_transactions_open_in_its_history_is_reported(
    site: TieredSite,
) -> None:
    point = await site.back_up()
    assert not list(describe_holes(point, {}))

    point.copy_of(VITALS).lacks_producers = True
    (omission,) = describe_holes(point, {})
    assert "which transactions were open" in omission


@with_history
async def test_backing_up_without_the_mirror_still_reports_missing_history(
    site: TieredSite,
) -> None:
    await site.tier.delete(keys_with("Zacarias", site.tier.objects))
    await site.back_up()
    await site.write("Rosa")

    omissions = (await site.back_up(mirror=None)).restore_point.omissions

    assert "this run can't check" in omissions[0]
    assert "lacks history of vitals-0 between the offsets 0" in omissions[-1]


@with_history
async def test_only_the_lost_segment_is_reported_when_several_epochs_are_mirrored_late(
    site: TieredSite,
) -> None:
    await site.back_up(mirror=None)
    site.lose_disk()
    site.machine.object_store = site.tier = SimStore()
    await site.restore()  # which begins a new leader epoch
    await site.hand_over(site.tier)
    await site.admin.alter_configs(VITALS.topic, _TIERED)
    await site.admit("Rosa", "Juan", "Pilar")
    await site.tier.delete(keys_with("Juan", site.tier.objects))
    site.store = SimStore()
    await site.back_up(mirror=MirrorStores(site.settings, SimStore(), site.mirror))
    assert "between the offsets 5 and 5" in (await site.back_up()).restore_point.omissions[-1]


@with_history
async def test_a_lost_segment_is_readable_once_its_three_objects_are_copied_back(site: TieredSite) -> None:
    await site.back_up()
    stem = keys_with("Luis", site.tier.objects)[0].rpartition(".")[0]
    lost = [key for key in site.tier.objects if key.startswith(stem)]
    assert len(lost) == 3
    await site.tier.delete(lost)
    with pytest.raises(KafkaError, match="corrupt"):
        await site.names()
    assert not (await site.back_up(needs_new_base=True)).restore_point.omissions
    site.tier.objects |= {key: site.mirror.objects[key] for key in lost}
    await asyncio.sleep(5)  # for which a broker remembers damage
    assert await site.names() == _NAMES


@pytest.mark.parametrize("restarts", [False, True])
def test_a_restore_recovers_segment_metadata_lost_before_the_oldest_retained_series(
    monkeypatch: pytest.MonkeyPatch, restarts: bool
) -> None:
    monkeypatch.setattr(topic_deletion, "_has_tiered_topic", lambda _: False)  # as in Apache Kafka

    @with_history
    async def check(site: TieredSite) -> None:
        follow = partial(site.back_up, follows=True, interval_s=2, keep_ms=16_000)
        running = asyncio.create_task(follow())
        await asyncio.sleep(3)
        before = await (await site.repository()).series()
        await site.admin.delete_topics([REMOTE_LOG_METADATA_TOPIC])
        await site.admit("Rosa", "Juan")
        if restarts:
            assert running.cancel()
            running = asyncio.create_task(follow())
        await asyncio.sleep(25)
        assert running.cancel()
        assert min(await (await site.repository()).series()) > max(before)
        await site.lose_and_restore()
        assert await site.names() == [*_NAMES, "Rosa", "Juan"]

    check()


@with_history
async def test_a_series_older_than_the_keep_period_is_reported_until_it_is_replaced(site: TieredSite) -> None:
    await site.back_up()
    site.mirror.is_available = False  # so a new base waits
    running = asyncio.create_task(site.back_up(follows=True, interval_s=2, keep_ms=12_000))
    reported = []
    for is_available in (False, False, True):
        site.mirror.is_available = is_available
        await asyncio.sleep(9)
        point = await find_point(await site.repository())
        reported.append("older than --keep" in "".join(point.restore_point.omissions))
    assert running.cancel()
    assert reported == [False, True, False]


@with_history
async def test_aborted_records_stay_hidden_if_their_segment_is_mirrored_late(site: TieredSite) -> None:
    async with Producer(transactional_id="admissions", **ADDRESS) as producer:
        with suppress(LookupError):
            async with producer.transaction():
                for name in ("Rosa", "Juan"):
                    await producer.send(VITALS.topic, name.ljust(2_000))
                raise LookupError
    await asyncio.sleep(10)
    await site.back_up(mirror=MirrorStores(site.settings, SimStore(), site.mirror))
    await (standby := SecondSite(site)).follow()
    assert not (await site.back_up()).restore_point.omissions
    await standby.follow()
    await standby.promote_alone(site.point_times[-1])
    assert await site.names() == _NAMES


@with_history
async def test_backing_up_without_the_mirror_reports_an_omission_until_the_next_base(
    site: TieredSite,
) -> None:
    await site.back_up()
    assert "--mirror" in "".join((await site.back_up(mirror=None)).restore_point.omissions)
    assert not (await site.back_up(mirror=None, needs_new_base=True)).restore_point.omissions


@with_history
async def test_verification_passes_only_with_the_mirror(site: TieredSite) -> None:
    await site.back_up()
    repository = await site.repository()
    for store in (site.mirror, None, SimStore(), site.tier):
        assert is_restorable(await verify(repository, mirror=store)) == (store is site.mirror)


@with_history
async def test_verification_reports_history_that_was_never_mirrored(site: TieredSite) -> None:
    await site.tier.delete(keys_with("Luis", site.tier.objects))
    await site.back_up()
    [series] = await verify(await site.repository(), mirror=site.mirror)
    assert series.mirror_problem == "The offsets 1 to 1 of vitals-0 were not mirrored."


@with_history
async def test_an_earlier_point_with_missing_history_is_not_reported_as_intact(site: TieredSite) -> None:
    early = await site.back_up(mirror=MirrorStores(site.settings, SimStore(), site.mirror))
    await site.back_up()
    [series] = await verify(await site.repository(), mirror=site.mirror)
    assert series.restore_points == 1
    assert format_point_time(early.point_ms) in series.gaps[0]
    assert is_restorable([series])


@with_history
async def test_verification_passes_once_the_records_in_a_lost_segment_are_deleted(site: TieredSite) -> None:
    await site.tier.delete(keys_with("Luis", site.tier.objects))
    await site.back_up()
    await site.admin.delete_records({VITALS: 2})
    await site.back_up()
    [series] = await verify(await site.repository(), mirror=site.mirror)
    assert (series.restore_points, series.mirror_problem) == (1, None)


@with_history
async def test_missing_and_corrupt_mirror_objects_are_copied_again(site: TieredSite) -> None:
    await site.back_up()
    intact = dict(site.mirror.objects)
    await site.mirror.delete(keys_with("Zacarias", intact))
    site.mirror.objects[keys_with("Luis", intact)[0]] = b"damage"
    await site.back_up()
    assert site.mirror.objects == intact


@with_history
async def test_a_backup_cannot_claim_a_non_empty_mirror(site: TieredSite) -> None:
    site.mirror.objects = dict(site.tier.objects)
    with pytest.raises(BackupError, match="empty directory or prefix"):
        await site.back_up()


@pytest.mark.parametrize("store_name", ["mirror", "tier"])
def test_writes_and_deletes_during_a_drill_do_not_modify_stored_objects(store_name: str) -> None:
    @with_history
    async def check(site: TieredSite) -> None:
        await site.back_up()
        site.lose_disk()
        store = site.machine.object_store = getattr(site, store_name)
        store.writers.clear()
        await site.restore()
        await site.admin.delete_records({VITALS: 1})
        await site.admit("Rosa", "Juan")
        await site.admin.delete_topics(["vitals"])
        await asyncio.sleep(10)
        assert not store.writers

    check()


@with_history
async def test_the_cluster_tiers_and_expires_segments_after_the_handover(site: TieredSite) -> None:
    await site.back_up()
    await site.lose_and_restore()
    await site.admin.delete_records({VITALS: 1})
    await site.admit("Rosa", "Juan")
    await site.hand_over(site.mirror, has_backup=False)
    await asyncio.sleep(10)
    assert keys_with("Rosa", site.mirror.objects)
    assert not keys_with("Zacarias", site.mirror.objects)


@with_history
async def test_the_tier_store_of_the_first_site_cannot_be_handed_over(site: TieredSite) -> None:
    await site.back_up()
    await site.lose_and_restore()
    with pytest.raises(BackupError, match="neither empty nor the mirror"):
        await site.hand_over(site.tier)


@pytest.mark.parametrize("has_backup", [True, False])
def test_a_second_restore_explains_how_to_take_over_the_stores_from_the_first(has_backup: bool) -> None:
    @with_history
    async def check(site: TieredSite) -> None:
        earlier = await site.back_up()
        await site.admit("Rosa")
        await site.back_up()
        await site.lose_and_restore()
        await site.hand_over(site.mirror)
        await site.lose_and_restore(earlier.point_ms)
        with pytest.raises(BackupError, match="empty the `owner` object"):
            await site.hand_over(site.mirror, has_backup=has_backup)
        del site.store.objects["owner"]
        site.mirror.objects["owner"] = b""
        await site.hand_over(site.mirror, has_backup=has_backup)
        await site.admit("Juan", "Pilar")
        assert keys_with("Juan", site.mirror.objects)

    check()


@with_history
async def test_segments_newer_than_the_restore_point_are_never_read_and_eventually_erased(
    site: TieredSite,
) -> None:
    point = await site.back_up()
    await site.admit("Rosa", "Juan")
    await site.back_up()
    await site.lose_and_restore(point.point_ms)
    handing = await site.hand_over(site.mirror)
    assert keys_with("Rosa", site.mirror.objects)
    await handing.erase()
    assert not keys_with("Rosa", site.mirror.objects)
    assert await site.names() == _NAMES


@with_history
async def test_the_old_site_cannot_modify_the_backup_after_it_has_been_replaced(site: TieredSite) -> None:
    await site.back_up()
    await (await site.repository()).set_successor("restored")
    before = site.store.objects | site.mirror.objects
    await site.admit("Rosa")
    with pytest.raises(ClusterReplaced):
        await site.back_up(keep_ms=1)
    assert site.store.objects | site.mirror.objects == before


@with_history
async def test_a_standby_is_ready_only_while_it_can_read_the_mirror(site: TieredSite) -> None:
    await site.back_up()
    problems = []
    for store in (site.mirror, site.tier, SimStore()):
        standby = SecondSite(site).process(object_store=store)
        await standby.catch_up()
        await standby.scrub_next()
        problems.append(bool(standby.problem()))
    assert problems == [False, True, True]


@with_history
async def test_a_standby_can_be_promoted_while_both_stores_are_unavailable(site: TieredSite) -> None:
    await site.back_up()
    await (standby := SecondSite(site)).follow()
    site.store.is_available = site.mirror.is_available = False
    await standby.promote_alone(site.point_times[-1])
    await site.admit("Rosa")
    site.mirror.is_available = True
    assert await site.names() == [*_NAMES, "Rosa"]


@pytest.mark.parametrize("problem", ["no restore point", "incomplete", "overdue"])
def test_the_old_backup_is_erased_only_once_the_new_cluster_has_a_complete_one(problem: str) -> None:
    @with_history
    async def check(site: TieredSite) -> None:
        async with Producer(**ADDRESS) as producer:
            await StatusReporter(producer, follows=True).report(await site.back_up())
        point = await site.back_up()
        await site.lose_and_restore()
        handing = await site.hand_over(site.mirror)
        site.store = SimStore()
        async with Producer(**ADDRESS) as producer:
            reporter = StatusReporter(producer, follows=True)
            if problem == "incomplete":
                point.restore_point.omissions.append("The history is not mirrored.")
                await reporter.report(point)
            elif problem == "overdue":
                point.confirmed_ms -= 600_000
                await reporter.report(point)
            with pytest.raises(BackupError, match=problem):
                await handing.check(erases=True)
            await reporter.report(await site.back_up(mirror=None))
        await handing.check(erases=True)

    check()


async def problem_of_restore(site: TieredSite, store: SimStore) -> str:
    repository = await Repository.open(site.store, None)
    point = await find_point(repository)
    cluster = NewCluster(point, [1], label="second", history=await repository.history(point))
    node = NodeToRestore(site.machine.config, Mount(site.machine.disk), object_store=store)
    return await TierCheck(node, repository.cluster_id).problem(cluster)


@with_history
async def test_a_second_restore_accepts_the_mirror_after_its_handover(site: TieredSite) -> None:
    await site.back_up()
    await site.lose_and_restore()
    await site.hand_over(site.mirror)
    assert not await problem_of_restore(site, site.mirror)


@with_history
async def test_a_failback_rejects_both_earlier_stores_and_names_the_setting(site: TieredSite) -> None:
    await site.back_up()
    await site.lose_and_restore()
    await site.hand_over(site.mirror)
    site.store = SimStore()
    new_mirror = SimStore()
    await site.back_up(mirror=MirrorStores(site.settings, site.mirror, new_mirror))
    assert URL in await problem_of_restore(site, site.tier)
    assert URL in await problem_of_restore(site, site.mirror)
    assert not await problem_of_restore(site, new_mirror)
