"""A promoted standby has what a fresh restore has, and reads only what it lacks."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

import pytest

from ottla.backup.errors import BackupError
from ottla.backup.repository.points import find_point
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.nodes import NodeToRestore
from ottla.backup.restoring.space import check_space, make_room
from ottla.backup.restoring.standby import Standby
from ottla.client import Producer, TopicPartition
from ottla.host.ports import StoreUnavailable
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.sim.machine import SimMachine
from ottla.sim.mount import Mount
from ottla.sim.object_store import SimStore
from tests.backup.site import ADDRESS, VITALS, Site, on_site


class SecondSite:
    """A machine with the configuration of the site's node."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self.machine = SimMachine(site.world, site.machine.host, site.machine.config)

    async def follow(self, delay_ms: int = 0) -> None:
        """Catch up, and lose power."""
        node = NodeToRestore(
            self.machine.config, Mount(self.machine.disk), FormatOptions("", standalone=True)
        )
        await Standby(await Repository.open(self._site.store, None), [node], [1], delay_ms).catch_up()
        self.machine.disk.cut_power()

    async def promote(self, at_ms: int | None = None) -> None:
        self._site.lose_disk()
        self._site.machine.disk = self.machine.disk
        await self._site.restore(at_ms)

    def has(self, content: bytes) -> bool:
        return any(content in inode.content for inode in self.machine.disk._files.values())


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
async def test_a_promotion_to_an_earlier_moment_has_records_that_were_deleted_later(site: Site) -> None:
    standby = await follow_after(
        site,
        lambda: site.write("a", "b"),
        lambda: site.write("c"),
        lambda: site.admin.delete_records({VITALS: 3}),
    )
    await standby.promote(site.point_times[0])
    assert await site.values() == {0: "a", 1: "b"}


@on_site()
async def test_a_standby_follows_a_topic_that_was_created_again(site: Site) -> None:
    standby = await follow_after(
        site,
        lambda: site.write("Zacarias"),
        lambda: site.admin.delete_topics(["vitals"]),
        lambda: site.write("new"),
    )
    assert not standby.has(b"Zacarias")
    await standby.promote()
    assert await site.values() == {0: "new"}


@on_site()
async def test_a_new_base_removes_deleted_records_from_the_standby(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("Zacarias", "Luis"))
    await site.admin.delete_records({VITALS: 1})
    await site.back_up(needs_new_base=True)
    await standby.follow()
    assert (standby.has(b"Zacarias"), standby.has(b"Luis")) == (False, True)


@on_site()
async def test_a_delayed_standby_lacks_the_newest_records(site: Site) -> None:
    await site.write("Luis")
    await site.back_up()
    await asyncio.sleep(10)
    await site.write("Zacarias")
    await site.back_up()
    await (standby := SecondSite(site)).follow(delay_ms=5_000)
    assert (standby.has(b"Luis"), standby.has(b"Zacarias")) == (True, False)


@on_site()
async def test_a_transaction_whose_records_are_deleted_gets_no_marker_on_a_standby_either(site: Site) -> None:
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
async def test_no_node_starts_on_a_standby(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    with pytest.raises(StorageError, match="is not complete"):
        standby.machine.format("other", standalone=True)


@on_site()
async def test_the_backup_of_another_cluster_does_not_replace_a_standby(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("a"))
    await site.lose_and_restore()
    site.store = SimStore()
    await site.back_up()
    with pytest.raises(BackupError, match="Check the URL"):
        await standby.follow()


@on_site()
async def test_a_disk_that_is_too_small_is_refused_before_the_first_change(site: Site) -> None:
    await site.write("a" * 100_000)
    await site.back_up()
    standby = SecondSite(site)
    standby.machine.disk.free_bytes = 90_000
    with pytest.raises(BackupError, match=r"needs at least 100,\d+ bytes"):
        await standby.follow()
    assert not standby.machine.disk._files


@on_site()
async def test_records_that_are_deleted_or_present_need_no_space(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("present" * 20_000))
    async with Producer(**ADDRESS) as producer:
        await producer.send("other", "deleted" * 20_000)
    await site.back_up()
    await site.admin.delete_records({TopicPartition("other", 0): 1})
    await site.write("new")
    await site.back_up()
    standby.machine.disk.free_bytes = 90_000
    await standby.follow()
    assert standby.has(b"new")


@pytest.mark.integration
@on_site()
async def test_a_planned_switch_and_the_way_back_lose_no_record_and_no_position(site: Site) -> None:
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


async def prepare_promotion(site: Site, standby: SecondSite) -> None:
    """Do what the commands do before they promote a standby to the latest restore point."""
    repository = await Repository.open(site.store, None)
    cluster = NewCluster(await find_point(repository), [1], label="")
    nodes = [NodeToRestore(standby.machine.config, Mount(standby.machine.disk))]
    await check_space(repository, cluster, nodes, is_final=True)
    await make_room(repository, cluster, nodes)


@on_site()
async def test_a_promotion_takes_the_space_of_another_full_copy_if_it_needs_it(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("Luis" * 25_000))
    await site.back_up(needs_new_base=True)
    standby.machine.disk.free_bytes = 50_000
    await prepare_promotion(site, standby)
    assert not standby.has(b"Luis")


@on_site()
async def test_a_promotion_that_has_room_keeps_another_full_copy_until_its_end(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("Luis"))
    await site.back_up(needs_new_base=True)
    await prepare_promotion(site, standby)
    assert standby.has(b"Luis")


@on_site()
async def test_a_promotion_that_can_not_fit_leaves_the_standby_as_it_is(site: Site) -> None:
    standby = await follow_after(site, lambda: site.write("Luis"))
    await site.write("a" * 100_000)
    await site.back_up(needs_new_base=True)
    standby.machine.disk.free_bytes = 50_000
    with pytest.raises(BackupError, match="Nothing was changed"):
        await prepare_promotion(site, standby)
    assert standby.has(b"Luis")


@on_site()
async def test_a_standby_says_that_its_store_is_gone(site: Site) -> None:
    await site.write("a")
    await site.back_up()
    machine = SecondSite(site).machine
    node = NodeToRestore(machine.config, Mount(machine.disk), FormatOptions("", standalone=True))
    standby = Standby(await Repository.open(site.store, None), [node], [1])
    await standby.catch_up()
    site.store.objects.clear()
    with pytest.raises(StoreUnavailable, match="Mount the store again"):
        await standby.catch_up()
