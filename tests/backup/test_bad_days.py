"""Earlier restore points stay valid, gaps are always reported, and a restore never overwrites data."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from itertools import pairwise

import pytest

from ottla.backup.errors import BackupError, ConcurrentWriter, DamagedObject
from ottla.backup.repository.expiry import expire
from ottla.backup.repository.manifest import Gap
from ottla.backup.repository.points import find_point
from ottla.backup.restoring.committed import CommittedRecords
from ottla.backup.restoring.positions import find_positions
from ottla.backup.verification import verify
from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.host.ports import StoreUnavailable
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.findings import findings
from ottla.protocol.ids import TopicPartition
from ottla.server.node.storage.log_directories import StorageError
from ottla.sim.mount import Mount
from tests.backup.site import ADDRESS, VITALS, Site, on_site
from tests.sim.scenarios.object_store import SimStore

pytestmark = pytest.mark.integration


class FullStore(SimStore):
    """Has no room while it has both of the first two series."""

    async def create(self, path: str, content: bytes | bytearray) -> bool:
        if "000002/manifests/0000000001" in self.objects and "000001" in await self.names(""):
            raise StoreUnavailable("The store is full.")
        return await super().create(path, content)


class AppendOnlyStore(SimStore):
    """Refuses deletions, after a long time."""

    async def delete(self, paths: Sequence[str]) -> None:
        await asyncio.sleep(15)
        raise StoreUnavailable("Access is denied.")


async def follow(site: Site, duration_s: float, keep_ms: int | None = None) -> asyncio.Task[object]:
    """Start a following backup, and return it after `duration_s`."""
    backup = asyncio.create_task(site.back_up(follows=True, keep_ms=keep_ms))
    await asyncio.sleep(duration_s)
    assert not backup.done()
    return backup


def damage_last(site: Site, kind: str) -> None:
    site.store.objects[max(path for path in site.store.objects if kind in path)] += b"!"


async def back_up_twice(site: Site) -> None:
    for value in "ab":
        await site.write(value)
        await site.back_up()


@on_site()
async def test_records_deleted_before_they_are_backed_up_are_reported_as_a_gap(site: Site) -> None:
    await back_up_twice(site)
    await site.write("c", "d", "e")
    await site.admin.delete_records({VITALS: 4})
    assert (await site.back_up()).gaps == [Gap(VITALS, 2, 4)]
    await site.lose_and_restore()
    assert await site.values() == {4: "e"}


@on_site()
async def test_a_recreated_topic_is_restored_with_only_its_new_records(site: Site) -> None:
    await back_up_twice(site)
    await site.admin.delete_topics(["vitals"])
    await site.write("new")
    await site.back_up()
    await site.lose_and_restore()
    assert await site.values() == {0: "new"}


@on_site()
async def test_a_truncated_log_is_copied_again(site: Site) -> None:
    await back_up_twice(site)
    site.machine.kill()
    segment = Mount(site.machine.disk).open(f"/data/vitals-0/{0:020}.log")
    segment.truncate(segment.size() - 1)
    await site.machine.start()
    await site.write("c", "d")
    await site.back_up()
    await site.lose_and_restore()
    assert await site.values() == {0: "a", 1: "c", 2: "d"}


@on_site()
async def test_a_key_stays_erased_if_its_tombstone_is_removed_during_a_pause(site: Site) -> None:
    configs = {"cleanup.policy": "compact", "delete.retention.ms": "100", "max.compaction.lag.ms": "100"}
    await site.admin.create_topic("vitals", configs=configs)
    await site.write("Ana", key="erased")
    await site.back_up()
    await site.write(None, key="erased")
    while b"erased" in {record.key for record in await site.records()}:
        await site.write("Luis", key="other")
    await site.back_up()
    await site.lose_and_restore()
    assert {record.key for record in await site.records()} == {b"other"}


@on_site()
async def test_erased_records_are_purged_on_time_without_interrupting_restore_points(site: Site) -> None:
    await site.write("Zacarias", "Luis")
    await site.back_up()
    await site.admin.delete_records({VITALS: 1})
    await follow(site, 46, keep_ms=40_000)
    stored = b"".join(site.store.objects.values())
    assert (b"Zacarias" in stored, b"Luis" in stored) == (False, True)
    assert max(later - earlier for earlier, later in pairwise(site.point_times)) < 10_000


@on_site()
async def test_the_second_of_two_concurrent_backups_fails(site: Site) -> None:
    first = asyncio.create_task(site.back_up(follows=True))
    await site.write("a")
    with pytest.raises(ConcurrentWriter):
        await site.back_up(follows=True)
    assert not first.done()


@on_site()
async def test_verification_reports_the_last_point_before_a_corrupt_object(site: Site) -> None:
    await back_up_twice(site)
    damage_last(site, "data")
    (result,) = await verify(await site.repository())
    assert (result.last_point_ms, bool(result.damage)) == (site.point_times[0], True)


@on_site()
async def test_a_backup_of_a_damaged_log_fails_with_the_offset_and_the_remedy(site: Site) -> None:
    await site.write("a", "b")
    await asyncio.sleep(90)
    segment = f"/data/{VITALS}/{0:020}.log"
    site.machine.disk.flip(segment, len(site.machine.disk.read_all(segment)) - 2, 0)
    with pytest.raises(BackupError, match=r"vitals-0 is damaged at offset 1\. Run `ottla status`"):
        await site.back_up()


@on_site()
async def test_a_point_before_a_corrupt_manifest_can_be_restored(site: Site) -> None:
    await back_up_twice(site)
    damage_last(site, "manifests")
    await site.lose_and_restore(site.point_times[0])
    assert await site.values() == {0: "a"}


@on_site()
async def test_a_new_base_does_not_depend_on_corrupt_objects(site: Site) -> None:
    await back_up_twice(site)
    damage_last(site, "data")
    await site.back_up(needs_new_base=True)
    await site.lose_and_restore()
    assert await site.values() == {0: "a", 1: "b"}


@on_site()
async def test_an_interrupted_restore_can_be_retried_but_its_directory_cannot_be_formatted(
    site: Site,
) -> None:
    await back_up_twice(site)
    damage_last(site, "data")
    with pytest.raises(DamagedObject):
        await site.lose_and_restore()
    with pytest.raises(StorageError, match="is incomplete"):
        site.machine.format("other", standalone=True)
    await site.restore(site.point_times[0])
    assert await site.values() == {0: "a"}


@on_site()
async def test_restoring_into_a_non_empty_directory_is_rejected(site: Site) -> None:
    await site.back_up()
    with pytest.raises(BackupError, match="/data is not empty"):
        await site.restore()


@on_site()
async def test_a_directory_with_only_macos_finder_files_counts_as_empty(site: Site) -> None:
    await site.write("a")
    await site.back_up()
    site.lose_disk()
    disk = Mount(site.machine.disk)
    disk.make_dir("/data")
    disk.replace("/data/.DS_Store", b"icons")
    await site.restore()
    assert await site.values() == {0: "a"}


@on_site()
async def test_a_backup_from_another_cluster_is_rejected(site: Site) -> None:
    await site.back_up()
    await site.lose_and_restore()
    with pytest.raises(BackupError, match="Choose a new URL"):
        await site.back_up()


@on_site()
async def test_no_restore_points_are_written_to_a_store_that_lost_the_backup(site: Site) -> None:
    await follow(site, 2)
    site.store.objects.clear()
    site.point_times.clear()
    await asyncio.sleep(11)
    assert (site.point_times, site.store.objects) == ([], {})


@on_site()
async def test_records_are_backed_up_again_if_the_store_loses_its_newest_objects(site: Site) -> None:
    backup = await follow(site, 2)
    snapshot = dict(site.store.objects)
    await site.write("a")
    await asyncio.sleep(5)
    site.store.objects = snapshot
    await asyncio.sleep(11)
    backup.cancel()
    await site.lose_and_restore()
    assert await site.values() == {0: "a"}


@on_site()
async def test_a_series_that_has_lost_its_oldest_objects_is_replaced(site: Site) -> None:
    await back_up_twice(site)
    await site.store.delete(["000001/manifests/0000000000", "000001/manifests/0000000001"])
    await site.back_up()
    await site.lose_and_restore()
    assert await site.values() == {0: "a", 1: "b"}


@on_site()
async def test_expired_series_are_deleted_even_if_the_store_is_full(site: Site) -> None:
    site.store = FullStore()
    await follow(site, 36, keep_ms=20_000)
    assert site.point_times[-1] - site.point_times[0] > 20_000


@on_site()
async def test_slow_or_rejected_deletions_do_not_delay_restore_points(site: Site) -> None:
    site.store = AppendOnlyStore()
    await follow(site, 50, keep_ms=20_000)
    assert max(later - earlier for earlier, later in pairwise(site.point_times)) < 10_000


@on_site()
async def test_backing_up_a_different_cluster_to_the_same_store_deletes_nothing(site: Site) -> None:
    await site.back_up()
    await site.back_up(needs_new_base=True)
    before = dict(site.store.objects)
    await site.lose_and_restore()
    with pytest.raises(BackupError, match="Choose a new URL"):
        await site.back_up(keep_ms=1)
    assert site.store.objects == before


@on_site()
async def test_a_leaderless_excluded_topic_does_not_block_restore_points(site: Site) -> None:
    await site.write("kept")
    broker = await site.add_broker()
    await site.admin.create_topic("scratch", assignment={0: [broker.config.node_id]})
    await broker.stop()
    with pytest.raises(BackupError, match="Start its brokers, or add --exclude scratch"):
        await site.back_up()
    manifest = await site.back_up(excluded=frozenset({"scratch"}))
    assert (list(manifest.topics), manifest.restore_point.excluded) == (["vitals"], ["scratch"])


@on_site()
async def test_an_unreadable_backup_status_is_reported_as_a_finding(site: Site) -> None:
    async with Producer(**ADDRESS) as producer:
        await producer.send("_backup-status", "no status")
    [finding] = findings(await fetch_cluster(cluster_of(site.admin)))
    assert finding.what.startswith("The age of the backup is unknown.")


@on_site()
async def test_the_last_series_before_a_pause_is_kept_past_its_expiry_with_a_warning(site: Site) -> None:
    before_pause = await site.back_up()
    await asyncio.sleep(101)
    current = await site.back_up(keep_ms=100_000)
    repository = await site.repository()
    assert "will be deleted at" in (await expire(repository, current, 100_000, current.point_ms) or "")
    assert await find_point(repository, before_pause.point_ms) == before_pause


@on_site()
async def test_a_continuous_backup_replaces_a_series_that_contains_a_corrupt_object(site: Site) -> None:
    await site.write("a")
    backup = await follow(site, 7)
    damage_last(site, "data")
    await asyncio.sleep(15)
    backup.cancel()
    await site.lose_and_restore()
    assert await site.values() == {0: "a"}


class CountingStore(SimStore):
    """Counts the objects that are read."""

    reads = 0

    async def get(self, path: str, positions: range | None = None) -> bytes | None:
        self.reads += 1
        return await super().get(path, positions)


@on_site()
async def test_backing_up_an_idle_cluster_updates_the_status_without_writing_objects(site: Site) -> None:
    await site.write("a")
    await follow(site, 32)
    assert len([path for path in site.store.objects if "manifests" in path]) <= 3
    assert site.point_times[-1] - site.point_times[0] >= 29_000


@on_site()
async def test_a_topic_restore_reads_only_the_relevant_points(site: Site) -> None:
    site.store = store = CountingStore()
    await site.admin.create_topic("empty")
    for _ in range(5):
        await site.write("a")
        await site.admin.alter_group_offsets("ward", {VITALS: 1})
        manifest = await site.back_up()
    repository = await site.repository()
    store.reads = 0
    await find_positions(repository, manifest, "empty")
    await CommittedRecords(repository, manifest, {"empty"}).find_aborted()
    assert store.reads == 0


async def lose_leader_of_scratch(site: Site, write: Callable[[], Awaitable[None]]) -> None:
    """Back up the topic `scratch`, call `write`, and stop the only broker of that topic."""
    await site.write("a")
    await site.admin.alter_group_offsets("ward", {VITALS: 0})
    async with Producer(transactional_id="t", **ADDRESS):  # creates its topic on the first node
        broker = await site.add_broker()
    await site.admin.create_topic("scratch", assignment={0: [broker.config.node_id]})
    await asyncio.sleep(1)
    await site.back_up()
    await write()
    await broker.stop()


@on_site()
async def test_a_leaderless_partition_is_reported_and_restored_to_end_at_its_committed_offset(
    site: Site,
) -> None:
    async def write() -> None:
        async with Producer(**ADDRESS) as producer:
            await producer.send("scratch", "lost")
        await site.admin.alter_group_offsets("ward", {TopicPartition("scratch", 0): 1})
        await site.write("b")

    await lose_leader_of_scratch(site, write)
    [omission] = (await site.back_up()).restore_point.omissions
    assert "the topic scratch" in omission
    await site.lose_and_restore()
    assert await site.values() == {0: "a", 1: "b"}
    async with Producer(**ADDRESS) as producer:
        assert (await producer.send("scratch", "new")).offset == 1


@on_site()
async def test_points_never_include_a_partial_transaction_when_a_partition_is_leaderless(site: Site) -> None:
    async def write() -> None:
        async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
            for topic in ("vitals", "scratch"):
                await producer.send(topic, "both")

    await lose_leader_of_scratch(site, write)
    with pytest.raises(BackupError, match="scratch-0 has no leader"):
        await site.back_up()


@on_site()
async def test_a_point_taken_during_a_reassignment_records_the_target_replicas(site: Site) -> None:
    await site.write("a")
    broker = await site.add_broker()
    await broker.stop()
    await site.admin.alter_reassignments({VITALS: [broker.config.node_id]})
    await asyncio.sleep(1)
    manifest = await site.back_up()
    assert manifest.copy_of(VITALS).replicas == (broker.config.node_id,)


@on_site()
async def test_a_restore_that_skips_corrupt_data_recovers_the_remaining_records(site: Site) -> None:
    await back_up_twice(site)
    damage_last(site, "data")
    repository = await site.repository()
    last = await find_point(repository)
    damages: list[DamagedObject] = []
    repository.on_damage = damages.append
    found = [record.value async for _, record in CommittedRecords(repository, last, {"vitals"}).read()]
    assert (found, len(damages)) == ([b"a"], 1)


class SlowlyListedStore(SimStore):
    """Takes a minute to list a series' data, like a store with a month of objects."""

    listings = 0

    async def names(self, directory: str) -> list[str]:
        if directory.endswith("data"):
            self.listings += 1
            await asyncio.sleep(60)
        return await super().names(directory)


@on_site()
async def test_restore_points_continue_while_a_long_series_is_listed(site: Site) -> None:
    store = site.store = SlowlyListedStore()
    await site.write("x")

    following = asyncio.create_task(site.back_up(follows=True, interval_s=0.5))
    await asyncio.sleep(190)
    following.cancel()

    assert store.listings >= 2  # the first follows the base, while the series is still short
    assert max(later - earlier for earlier, later in pairwise(site.point_times[1:])) < 5000
