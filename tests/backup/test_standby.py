"""A promoted standby matches a fresh restore, and the promotion reads only the missing data."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial

import pytest

from ottla.backup.errors import BackupError
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.held_points import HeldPoints
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import restore_nodes
from ottla.backup.restoring.standby import WINDOW_MS, Standby
from ottla.client import Producer, TopicPartition
from ottla.client.runtime.ports import PORTS, current_ports
from ottla.host.ports import StoreUnavailable
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.sim.disk import SimDisk
from ottla.sim.machine import SimMachine
from ottla.sim.mount import Mount
from tests.backup.site import ADDRESS, VITALS, Site, on_site
from tests.sim.planted.planting import instead
from tests.sim.scenarios.object_store import SimStore

pytestmark = pytest.mark.integration


class SecondSite:
    """A machine with the configuration of the site's node."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self.machine = SimMachine(site.world, site.machine.host, site.machine.config)

    @property
    def node(self) -> NodeToRestore:
        return NodeToRestore(
            self.machine.config, Mount(self.machine.disk), FormatOptions("", standalone=True)
        )

    def process(self, window_ms: int = WINDOW_MS, object_store: SimStore | None = None) -> Standby:
        node = self.node._replace(object_store=object_store)
        return Standby(partial(Repository.open, self._site.store, None), [node], [1], window_ms)

    async def follow(self) -> None:
        """Catch up, and lose power."""
        await self.process().catch_up()
        self.machine.disk.cut_power()

    async def format_at(self, time_ms: int, brokers: Sequence[int] = (1,)) -> None:
        """Promote the directories without the backup's store."""
        held = HeldPoints(self.node)
        point = held.point(time_ms).manifest
        cluster = NewCluster(point, brokers, label="", history=held.history(point))
        await restore_nodes(None, cluster, [self.node])

    async def promote_alone(self, time_ms: int, brokers: Sequence[int] = (1,)) -> None:
        self._site.lose_disk()
        await self.format_at(time_ms, brokers)
        self._site.machine.disk = self.machine.disk
        await self._site.machine.start()

    async def promote(self, at_ms: int | None = None) -> None:
        self._site.lose_disk()
        self._site.machine.disk = self.machine.disk
        await self._site.restore(at_ms)

    def has(self, content: bytes) -> bool:
        return any(content in inode.content for inode in self.machine.disk._files.values())


@contextmanager
def clock_off_by(seconds: float) -> Iterator[None]:
    ports = current_ports()
    token = PORTS.set(ports._replace(wall_s=lambda: ports.wall_s() + seconds))
    try:
        yield
    finally:
        PORTS.reset(token)


async def follow_after(site: Site, *steps: Callable[[], Awaitable[object]]) -> SecondSite:
    """After each step, make a restore point, and let a standby follow."""
    standby = SecondSite(site)
    for step in steps:
        await step()
        await site.back_up()
        await standby.follow()
    return standby


@on_site()
async def test_a_promotion_reads_only_the_objects_that_the_standby_lacks(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"), lambda: site.write("b"))
    await site.write("c")
    await site.back_up()
    await site.store.delete(sorted(path for path in site.store.objects if "data" in path)[:-1])
    await standby.promote()
    assert await site.values() == {0: "a", 1: "b", 2: "c"}


@on_site()
async def test_promoting_to_an_earlier_time_recovers_records_that_were_deleted_later(site: Site) -> None:
    standby = await follow_after(
        site,
        lambda: site.write("a", "b"),
        lambda: site.write("c"),
        lambda: site.admin.delete_records({VITALS: 3}),
    )
    await standby.promote_alone(site.point_times[0])
    assert await site.values() == {0: "a", 1: "b"}


@on_site()
async def test_a_standby_follows_a_recreated_topic(site: Site) -> None:
    standby = await follow_after(
        site,
        lambda: site.write("Zacarias"),
        lambda: site.admin.delete_topics(["vitals"]),
        lambda: site.write("new"),
    )
    await site.back_up()
    await standby.process(window_ms=0).catch_up()
    assert not standby.has(b"Zacarias")
    await standby.promote()
    assert await site.values() == {0: "new"}


@on_site()
async def test_deleted_records_in_a_partly_live_segment_are_purged_after_two_new_bases(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("Zacarias", "Luis"))
    await site.admin.delete_records({VITALS: 1})
    for _ in range(2):
        await site.back_up(needs_new_base=True)
        await standby.process(window_ms=0).catch_up()
    assert (standby.has(b"Zacarias"), standby.has(b"Luis")) == (False, True)


@on_site()
async def test_a_standby_writes_no_marker_for_a_transaction_whose_records_are_deleted(site: Site) -> None:
    async with Producer(transactional_id="t", **ADDRESS) as producer:
        producer.begin_transaction()
        standby = await follow_after(
            site,
            lambda: producer.send("vitals", "open"),
            lambda: site.write("a"),
            lambda: site.admin.delete_records({VITALS: 1}),
        )
    await standby.promote()
    await site.write("b")
    assert await site.values() == {1: "a", 2: "b"}


@on_site()
async def test_a_node_cannot_start_from_a_standby_directory(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    with pytest.raises(StorageError, match="is incomplete"):
        standby.machine.format("other", standalone=True)


@on_site()
async def test_a_backup_from_another_cluster_does_not_overwrite_a_standby(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    await site.lose_and_restore()
    site.store = SimStore()
    await site.back_up()
    with pytest.raises(BackupError, match="Check the URL"):
        await standby.follow()


@on_site()
async def test_an_undersized_disk_is_rejected_before_any_change_is_made(site: Site) -> None:
    await site.write("a" * 100_000)
    await site.back_up()
    standby = SecondSite(site)
    standby.machine.disk.free_bytes = 90_000
    with pytest.raises(BackupError, match=r"needs at least 100,\d+ bytes"):
        await standby.follow()
    assert not standby.machine.disk._files


@on_site()
async def test_a_disk_that_does_not_report_its_size_is_accepted(site: Site) -> None:
    with instead(SimDisk, "usage", lambda *_: (0, 0)):
        standby = await follow_after(site, lambda: site.write("first"))
    assert standby.has(b"first")


@on_site()
async def test_deleted_or_already_copied_records_need_no_free_space(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("present" * 20_000))
    async with Producer(**ADDRESS) as producer:
        await producer.send("other", "deleted" * 20_000)
    await site.back_up()
    await site.admin.delete_records({TopicPartition("other", 0): 1})
    await site.write("new")
    await site.back_up()
    standby.machine.disk.free_bytes = 90_000
    await standby.process(window_ms=0).catch_up()
    assert standby.has(b"new")


@on_site()
async def test_a_planned_switchover_and_failback_lose_no_records_or_offsets(site: Site) -> None:
    async def commit(value: str) -> None:
        async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
            await producer.send("vitals", value)

    for place in ("first", "second"):
        site.store = SimStore()
        standby = await follow_after(site, partial(commit, f"early at the {place} site"))
        await commit(f"late at the {place} site")
        values = await site.values()
        await site.admin.alter_group_offsets("ward", {VITALS: max(values)})
        assert not (await site.back_up()).restore_point.omissions
        await standby.promote()
        assert await site.values() == values
        assert (await site.admin.fetch_group_offsets("ward"))[VITALS].offset == max(values)
    assert len(values) == 4


@on_site()
async def test_a_new_base_does_not_refetch_records_that_the_standby_already_has(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    await site.back_up(needs_new_base=True)
    await site.store.delete([path for path in site.store.objects if "data" in path])
    await standby.follow()
    await standby.promote_alone(site.point_times[-1])
    assert await site.values() == {0: "a"}


@on_site()
async def test_a_standby_catches_up_on_missed_restore_points(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    for value in "bc":
        await site.write(value)
        await site.back_up()
    await standby.follow()
    assert HeldPoints(standby.node).times() == site.point_times


@on_site()
async def test_a_standby_can_undo_a_mistake_made_during_a_long_backup_outage(
    site: Site,
) -> None:
    standby = await follow_after(site, lambda: site.write("a"), lambda: site.write("b"))
    await asyncio.sleep(20)
    await site.admin.delete_topics(["vitals"])
    await site.back_up()
    await standby.process(window_ms=10_000).catch_up()
    assert HeldPoints(standby.node).times() == site.point_times[1:]
    await standby.promote_alone(site.point_times[1])
    assert await site.values() == {0: "a", 1: "b"}


@on_site()
async def test_a_restarted_standby_fetches_the_state_at_the_start_of_its_window(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    for value in "bcd":
        await asyncio.sleep(20)
        await site.write(value)
        await site.back_up()
    await standby.process(window_ms=10_000).catch_up()
    assert HeldPoints(standby.node).times() == site.point_times[2:]


@on_site()
async def test_a_point_older_than_the_window_is_read_from_the_store(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    await site.write("b")
    await site.back_up()
    await standby.process(window_ms=0).catch_up()
    assert HeldPoints(standby.node).times() == site.point_times[1:]
    await standby.promote(site.point_times[0])
    assert await site.values() == {0: "a"}


@on_site()
async def test_a_promotion_can_be_redone_at_an_earlier_or_later_point_without_the_store(site: Site) -> None:
    standby = await follow_after(site, *(partial(site.write, value) for value in "abc"))
    site.store.objects.clear()
    for index in (2, 0, 0):
        await standby.format_at(site.point_times[index])
        standby.machine.disk.cut_power()
    await standby.promote_alone(site.point_times[1])
    assert await site.values() == {0: "a", 1: "b"}


@on_site()
async def test_a_promotion_interrupted_by_a_full_disk_at_any_write_can_be_retried(site: Site) -> None:
    standby = await follow_after(site, *(partial(site.write, value) for value in "abc"))
    for free_bytes in range(0, 4_000, 50):
        standby.machine.disk.free_bytes = free_bytes
        with suppress(OSError, StorageError):
            await standby.format_at(site.point_times[0])
        standby.machine.disk.kill()
    standby.machine.disk.free_bytes = None
    await standby.promote_alone(site.point_times[-1])
    assert await site.values() == {0: "a", 1: "b", 2: "c"}


@on_site()
async def test_a_node_that_has_started_is_not_promoted_again(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    await standby.promote()
    await site.machine.stop()
    with pytest.raises(BackupError, match="never overwrites data"):
        await site.restore()


@on_site()
async def test_a_broker_deletes_records_newer_than_its_restore_point(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"), lambda: site.write("Zacarias"))
    await standby.promote_alone(site.point_times[0])
    await asyncio.sleep(70)
    assert not standby.has(b"Zacarias")


@on_site()
async def test_restarting_a_standby_does_not_undo_a_promotion(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    await standby.format_at(site.point_times[0])
    with pytest.raises(BackupError, match="never overwrites data"):
        await standby.follow()


@on_site()
async def test_reverting_the_store_to_a_snapshot_leaves_no_gap_in_the_standby(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    snapshot = dict(site.store.objects)
    await site.write("b")
    await site.back_up()
    await standby.follow()
    site.store.objects = snapshot
    with pytest.raises(StoreUnavailable, match="not created a restore point since"):
        await standby.follow()
    for value in "cd":
        await site.write(value)
        await site.back_up()
    await standby.follow()
    await standby.promote_alone(site.point_times[-1])
    assert await site.values() == dict(enumerate("abcd"))


@on_site()
async def test_a_standby_with_a_slow_clock_does_not_follow_a_reverted_store(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    snapshot = dict(site.store.objects)
    await site.write("b")
    await site.back_up()
    await standby.follow()
    site.store.objects = snapshot
    with clock_off_by(-3_600), suppress(StoreUnavailable):
        await standby.follow()
    assert HeldPoints(standby.node).times() == site.point_times


@on_site()
async def test_a_point_dated_in_the_future_does_not_stall_a_standby(site: Site) -> None:
    site.machine.clock_error_s = 3_600
    with clock_off_by(3_600):
        standby = await follow_after(site, lambda: site.write("a"))
    site.machine.clock_error_s = 0
    await site.write("b")
    await site.back_up()
    await standby.follow()
    assert HeldPoints(standby.node).times() == site.point_times[-1:]


@on_site()
async def test_a_standby_exits_if_its_directory_is_emptied_and_refills_it_on_restart(site: Site) -> None:
    second = await follow_after(site, lambda: site.write("a"))
    standby = second.process()
    await standby.catch_up()
    second.node.disk.remove_tree(second.node.log_dir(0))
    with pytest.raises(StorageError, match="emptied"):
        await standby.catch_up()
    await second.follow()
    await second.promote_alone(site.point_times[0])
    assert await site.values() == {0: "a"}


@on_site()
async def test_a_standby_starts_without_its_store_and_reports_lag_after_15_minutes(site: Site) -> None:
    standby = (await follow_after(site, lambda: site.write("a"))).process()
    site.store.objects.clear()
    site.machine.kill()
    running = asyncio.create_task(standby.run(interval_s=60))
    await asyncio.sleep(1)
    assert standby.problem() is None
    await asyncio.sleep(15 * 60)
    assert "is behind" in str(standby.problem())
    assert running.cancel()


@pytest.mark.parametrize("is_missing", [True, False])
def test_a_standby_is_not_ready_until_it_has_rebuilt_a_corrupt_log(is_missing: bool) -> None:
    @on_site()
    async def check(site: Site) -> None:
        second = await follow_after(site, lambda: site.write("Luis"))
        standby = second.process()
        await standby.catch_up()
        disk = second.machine.disk
        [(path, content)] = [item for item in disk.contents("/").items() if b"Luis" in item[1]]
        if is_missing:
            disk.remove(path)
        else:
            disk.flip(path, content.index(b"Luis"), bit=0)
        for _ in range(2):
            await standby.scrub_next()
        assert "vitals-0" in str(standby.problem())
        await standby.catch_up()
        assert standby.problem() is None
        await second.promote_alone(site.point_times[0])
        assert await site.values() == {0: "Luis"}

    check()


@on_site()
async def test_a_broker_that_misses_the_promotion_joins_with_an_empty_disk(site: Site) -> None:
    broker = await site.add_broker()
    await site.admin.create_topic("vitals", replication_factor=2)
    standby = await follow_after(site, lambda: site.write("Luis"))
    broker.kill()
    await standby.promote_alone(site.point_times[0], brokers=(1, 2))
    await site.write("b")
    broker = await site.add_broker()
    await asyncio.sleep(30)
    assert await site.values() == {0: "Luis", 1: "b"}
    assert any(b"Luis" in content for content in broker.disk.contents("/").values())
