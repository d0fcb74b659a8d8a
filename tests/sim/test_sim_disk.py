"""Tests that the simulated disk keeps synced data, and loses unsynced data only on power loss."""

import asyncio
from random import Random

from hypothesis import given
from hypothesis import strategies as st

from ottla.sim.disk import SimDisk
from ottla.sim.loop import SimLoop
from ottla.sim.mount import Mount
from ottla.sim.trace import Trace

SLOWEST_S = 10.0


def a_disk(seed: int) -> SimDisk:
    loop = SimLoop()
    loop.close()
    return SimDisk(loop, Random(seed), Trace())


@given(seed=st.integers(0, 1_000), synced=st.binary(min_size=1), later=st.binary(min_size=1))
def test_synced_data_survives_a_power_loss(seed: int, synced: bytes, later: bytes) -> None:
    disk = a_disk(seed)
    mount = Mount(disk)
    file = mount.open("/file")
    file.write(0, synced)
    file.sync()
    mount.sync_dir("/")
    file.write(len(synced), later)
    disk.cut_power()
    assert Mount(disk).read_all("/file").startswith(synced)


@given(seed=st.integers(0, 1_000), content=st.binary(min_size=1))
def test_all_data_survives_a_process_kill(seed: int, content: bytes) -> None:
    disk = a_disk(seed)
    Mount(disk).open("/file").write(0, content)
    disk.kill()
    assert Mount(disk).read_all("/file") == content


def test_a_file_may_be_lost_if_its_directory_was_not_synced() -> None:
    kept = set()
    for seed in range(20):
        disk = a_disk(seed)
        Mount(disk).open("/file").sync()
        disk.cut_power()
        kept.add(Mount(disk).exists("/file"))
    assert kept == {True, False}


def test_a_removed_file_reappears_only_together_with_its_directory() -> None:
    back = set()
    for seed in range(20):
        disk = a_disk(seed)
        mount = Mount(disk)
        mount.make_dir("/folder")
        mount.open("/folder/file").sync()
        mount.sync_dir("/folder")
        mount.sync_dir("/")
        mount.remove_tree("/folder")
        disk.cut_power()
        assert Mount(disk).exists("/folder/file") == Mount(disk).is_dir("/folder")
        back.add(Mount(disk).is_dir("/folder"))
    assert back == {True, False}


def test_a_power_loss_may_undo_an_unsynced_rename() -> None:
    names = set()
    for seed in range(20):
        disk = a_disk(seed)
        mount = Mount(disk)
        mount.make_dir("/old")
        mount.open("/old/file").sync()
        mount.sync_dir("/old")
        mount.sync_dir("/")
        mount.rename("/old", "/new", durable=False)
        disk.cut_power()
        (name,) = (name for name in ("/old", "/new") if Mount(disk).exists(f"{name}/file"))
        names.add(name)
    assert names == {"/old", "/new"}


def test_a_write_may_be_torn_at_any_sector() -> None:
    whole, sector = b"x" * 2_048, b"x" * 512
    seen = set()
    for seed in range(200):
        disk = a_disk(seed)
        mount = Mount(disk)
        file = mount.open("/file")
        mount.sync_dir("/")
        file.write(0, whole)
        disk.cut_power()
        seen.add(Mount(disk).read_all("/file"))
    assert {b"", whole, sector, bytes(512) + sector} <= seen


def test_a_flipped_bit_survives_a_power_loss() -> None:
    disk = a_disk(1)
    mount = Mount(disk)
    file = mount.open("/file")
    file.write(0, b"aaa")
    file.sync()
    mount.sync_dir("/")
    disk.flip("/file", 1, 1)
    assert mount.read_all("/file") == b"aca"
    disk.cut_power()
    assert Mount(disk).read_all("/file") == b"aca"


def test_a_sync_finishes_in_bounded_time_even_if_several_faults_slow_the_disk() -> None:
    loop = SimLoop()
    ended: list[float] = []
    disk = SimDisk(loop, Random(1), Trace())
    disk.mean_sync_s = 0.005 * 200 * 200 * 200
    Mount(disk).sync_later([], lambda error: ended.append(loop.time()))
    loop.run_until_complete(asyncio.sleep(SLOWEST_S + 1))
    loop.close()
    assert ended == [SLOWEST_S]


def test_callbacks_from_a_stopped_process_are_not_called() -> None:
    loop = SimLoop()
    disk = SimDisk(loop, Random(0), Trace())
    heard: list[OSError | None] = []
    Mount(disk).sync_later([], heard.append, ["/a directory that somebody removes"])
    disk.finish()
    loop.run_until_complete(asyncio.sleep(SLOWEST_S))
    loop.close()
    assert heard == []
