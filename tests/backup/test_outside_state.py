"""State outside the cluster that is newer than the restore point, even after the log has grown again."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from ottla.backup.errors import BackupError
from ottla.client import ClusterRestored, Consumer, Producer, Topic, TopicPartition
from ottla.client.consuming.restored_offsets import Offsets
from ottla.connect import ConnectError, Sink, SinkRecord
from ottla.connect.herder.herder import Herder
from ottla.connect.hosts.host import InlineHost
from ottla.connect.storage.file_log import encode
from ottla.registry.config import RegistryConfig
from ottla.registry.topic_reader import TopicReader
from ottla.streams import App
from ottla.streams.runtime.runner import Runner
from ottla.streams.runtime.state_directory import StateDirectory
from tests.backup.site import ADDRESS, VITALS, Site, on_site
from tests.connect.tasks.running import exactly_once, runner, worker_config

SERVERS = ADDRESS["bootstrap_servers"]
AHEAD = r"vitals-0 \(stored offset 2, restored end 1\)"


async def write_past_backup(site: Site) -> None:
    await site.write("kept", key="kept")
    await site.back_up()
    await site.write("lost", key="lost")


async def restore_and_grow(site: Site) -> None:
    await site.lose_and_restore()
    await site.write("new", "newer", key="new")


async def first_value(stored: int | tuple[int, str], **settings: Any) -> bytes | None:
    consumer = Consumer[Any, bytes | None]("vitals", **ADDRESS, **settings)

    async def load(_: object) -> Mapping[TopicPartition, int | tuple[int, str]]:
        return {VITALS: stored}

    consumer.stored_offsets = load
    async with consumer:
        return (await consumer.poll())[0].value


@on_site()
async def test_a_stored_offset_beyond_the_restored_end_is_refused_until_it_is_set_back(site: Site) -> None:
    await write_past_backup(site)
    lost_id = (await site.admin.describe_cluster()).id
    await restore_and_grow(site)
    for stored in (2, (2, lost_id)):
        with pytest.raises(ClusterRestored, match=AHEAD):
            await first_value(stored)
    assert await first_value((1, lost_id)) == b"new"


@on_site()
async def test_an_offset_of_the_restored_cluster_is_trusted_until_the_next_restore(site: Site) -> None:
    await write_past_backup(site)
    await site.lose_and_restore()
    site.store.objects.clear()
    await site.back_up()
    await site.write("new", "newer")
    stored = (2, (await site.admin.describe_cluster()).id)
    assert await first_value(stored) == b"newer"
    await site.lose_and_restore()
    with pytest.raises(ClusterRestored, match=AHEAD):
        await first_value(stored)


async def run_on_earlier_point(site: Site, application: Callable[[], Awaitable[None]]) -> str:
    """Restore the first of two points, run an application, and restore the second. Return the id between."""
    await write_past_backup(site)
    await site.back_up()
    await site.lose_and_restore(site.point_times[0])
    await site.write("other")
    await application()
    cluster_id = (await site.admin.describe_cluster()).id
    await site.lose_and_restore()
    return cluster_id


@on_site()
async def test_an_offset_from_a_restore_of_an_earlier_point_is_refused(site: Site) -> None:
    cluster_id = await run_on_earlier_point(site, site.write)
    with pytest.raises(ClusterRestored, match="from another restored cluster"):
        await first_value((2, cluster_id))


@on_site()
async def test_an_offset_in_a_transaction_that_the_restore_has_aborted_is_refused(site: Site) -> None:
    await site.write("kept")
    async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
        await producer.send("vitals", "committed after the restore point")
        await site.back_up()
    await restore_and_grow(site)
    with pytest.raises(ClusterRestored, match=AHEAD):
        await first_value(2, isolation_level="read_committed")
    assert await first_value(1, isolation_level="read_committed") == b"new"


@on_site()
async def test_an_offset_in_a_transaction_that_the_restore_has_rolled_back_is_refused(site: Site) -> None:
    await site.write("kept")
    async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
        await producer.send("vitals", "rolled back")
    manifest = await site.back_up()
    manifest.restore_point.rolled_back = {manifest.copy_of(VITALS).id: [2]}
    manifest.number = manifest.point_number = manifest.number + 1
    manifest.chunks = []
    await (await site.repository()).append(manifest, b"")
    await restore_and_grow(site)
    with pytest.raises(ClusterRestored, match=AHEAD):
        await first_value(2, isolation_level="read_committed")


@on_site()
async def test_an_offset_after_a_transaction_that_its_producer_has_aborted_is_trusted(site: Site) -> None:
    async with Producer(transactional_id="t", **ADDRESS) as producer:
        with suppress(KeyError):
            async with producer.transaction():
                await producer.send("vitals", "aborted")
                await site.write("kept")
                raise KeyError
    await site.back_up()
    await restore_and_grow(site)
    assert await first_value(2, isolation_level="read_committed") == b"new"


@on_site()
async def test_a_stored_offset_of_a_topic_that_the_backup_lacks_is_refused(site: Site) -> None:
    await site.back_up()
    await restore_and_grow(site)
    with pytest.raises(ClusterRestored, match="restored end 0"):
        await first_value(1)


@on_site()
async def test_a_consumer_that_kept_running_fails_and_commits_nothing(site: Site) -> None:
    await site.write("kept")
    async with Consumer("vitals", group_id="ward", auto_offset_reset="earliest", **ADDRESS) as consumer:
        await consumer.poll()
        await consumer.commit()
        await site.back_up()
        await site.write("lost")
        await consumer.poll()
        await restore_and_grow(site)
        for call in (consumer.commit, consumer.poll):
            with pytest.raises(ClusterRestored):
                await call()
    assert (await site.admin.fetch_group_offsets("ward"))[VITALS].offset == 1


@on_site()
async def test_a_producer_that_kept_running_writes_nothing_after_its_lost_records(site: Site) -> None:
    await write_past_backup(site)
    async with Producer(**ADDRESS) as producer:
        await producer.send("vitals", "lost")
        await site.lose_and_restore()
        with pytest.raises(ClusterRestored):
            await producer.send("vitals", "after a gap")
    assert await site.values() == {0: "kept"}


@on_site()
async def test_a_backup_that_kept_running_exits(site: Site) -> None:
    await write_past_backup(site)
    backup = asyncio.create_task(site.back_up(follows=True))
    await asyncio.sleep(1)
    await site.lose_and_restore()
    with pytest.raises(BackupError, match="with a new URL"):
        await backup


class Table(Sink):
    """Stores its offsets with its rows, and crashes before it commits the value `fatal`."""

    def __post_init__(self) -> None:
        self.rows = list[object]()
        self.offsets = dict[TopicPartition, int]()

    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, int]:
        return dict(self.offsets)

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self.rows += [record.value for record in records]
        self.offsets[VITALS] = records[-1].offset + 1
        if self.rows[-1] == "fatal":
            raise ConnectError("crashed")


async def copy_to(table: Sink, settings: Mapping[str, str] | None = None) -> None:
    task = runner(SERVERS, table, {"name": "table", "topics": "vitals", **(settings or {})})
    asyncio.get_running_loop().call_later(5, task.stop)
    await task.run()


@on_site()
async def test_a_sink_that_is_ahead_fails_until_its_offsets_are_set_back(site: Site) -> None:
    await write_past_backup(site)
    await copy_to(table := Table())
    await restore_and_grow(site)
    for _ in range(2):
        with pytest.raises(ClusterRestored, match=AHEAD):
            await copy_to(table)
    table.offsets[VITALS] = 1
    await copy_to(table)
    assert table.rows == ["kept", "lost", "new", "newer"]


@on_site()
async def test_a_new_sink_on_a_restored_cluster_continues_after_a_crash(site: Site) -> None:
    await write_past_backup(site)
    await site.lose_and_restore()
    await site.write("fatal")
    with pytest.raises(ConnectError, match="crashed"):
        await copy_to(table := Table())
    await site.write("new")
    await copy_to(table)
    assert table.rows == ["kept", "fatal", "new"]


@on_site()
async def test_a_reader_that_missed_two_restores_gets_the_end_of_the_first(site: Site) -> None:
    await write_past_backup(site)
    await copy_to(table := Table())
    original_id = (await site.admin.describe_cluster()).id
    await restore_and_grow(site)
    second_id = (await site.admin.describe_cluster()).id
    site.store.objects.clear()
    await site.back_up()
    await site.lose_and_restore()
    with pytest.raises(ClusterRestored, match=AHEAD):
        await first_value((2, original_id))
    with pytest.raises(ClusterRestored, match=AHEAD):
        await copy_to(table)
    with pytest.raises(ClusterRestored, match="from another restored cluster"):
        await first_value((2, second_id))


class TableWithClusterIds(Sink):
    def __post_init__(self) -> None:
        self.offsets = dict[TopicPartition, tuple[int, str]]()

    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Offsets:
        return dict(self.offsets)

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self.offsets[VITALS] = records[-1].offset + 1, self.task.cluster_id


@on_site()
async def test_a_sink_that_ran_on_a_restore_of_an_earlier_point_fails(site: Site) -> None:
    table = TableWithClusterIds()
    await run_on_earlier_point(site, lambda: copy_to(table))
    with pytest.raises(ClusterRestored, match="from another restored cluster"):
        await copy_to(table)


@on_site()
async def test_a_sink_that_is_not_ahead_continues_after_each_restore(site: Site) -> None:
    table = TableWithClusterIds()
    for end in (1, 2, 3):
        await site.write("kept")
        await copy_to(table)
        site.store.objects.clear()
        await site.back_up()
        await site.lose_and_restore()
        await copy_to(table)
        assert table.offsets[VITALS][0] == end


class KeyedByOffset(Sink):
    """Has a table for each topic, whose keys are offsets."""

    def __post_init__(self) -> None:
        self.tables = defaultdict[str, dict[int, object]](dict)

    async def offsets_in_keys(self, records: Sequence[SinkRecord]) -> Mapping[TopicPartition, int]:
        return {VITALS: max(max(self.tables[record.topic], default=-1) for record in records) + 1}

    async def write(self, records: Sequence[SinkRecord]) -> None:
        for record in records:
            self.tables[record.topic][record.offset] = record.value


ROUTED = {
    "transforms": "route",
    "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
    "transforms.route.regex": ".*",
    "transforms.route.replacement": "routed",
}


@on_site()
async def test_a_sink_with_offsets_as_keys_fails_until_its_newer_rows_are_moved(site: Site) -> None:
    await write_past_backup(site)
    await copy_to(sink := KeyedByOffset(), ROUTED)
    await restore_and_grow(site)
    for _ in range(2):
        with pytest.raises(ClusterRestored, match=AHEAD):
            await copy_to(sink, ROUTED)
    assert sink.tables["routed"].pop(1) == "lost"
    for _ in range(2):
        await copy_to(sink, ROUTED)
    assert sink.tables == {"routed": {0: "kept", 1: "new", 2: "newer"}}


class KeyedWithOffsets(KeyedByOffset):
    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Offsets:
        return {VITALS: (1, self.task.cluster_id)}


@on_site()
async def test_lowered_stored_offsets_do_not_confirm_the_keys(site: Site) -> None:
    await write_past_backup(site)
    await copy_to(sink := KeyedWithOffsets())
    await restore_and_grow(site)
    for _ in range(2):
        with pytest.raises(ClusterRestored, match=AHEAD):
            await copy_to(sink)
    assert sink.tables["vitals"] == {1: "lost"}


@on_site()
async def test_a_sink_fails_if_its_target_goes_back_to_an_offset_of_the_lost_cluster(site: Site) -> None:
    await write_past_backup(site)
    await copy_to(table := TableWithClusterIds())
    lost = table.offsets.pop(VITALS)
    await restore_and_grow(site)
    await copy_to(table)
    table.offsets[VITALS] = lost
    with pytest.raises(ClusterRestored, match=AHEAD):
        await copy_to(table)


def worker(settings: dict[str, str]) -> Herder:
    config = worker_config(SERVERS, settings)
    return Herder(config, InlineHost(config))


@on_site()
async def test_a_worker_that_kept_running_exits(site: Site) -> None:
    sizes = {f"{kind}.storage.replication.factor": "1" for kind in ("config", "offset", "status")}
    herder = worker(exactly_once("offsets") | sizes | {"offset.storage.partitions": "1"})
    async with herder.running("http://worker:8083"):
        await write_past_backup(site)
        await restore_and_grow(site)
        assert "was restored from a backup" in str(await herder.failure)


@on_site()
async def test_the_offset_file_of_a_standalone_worker_is_refused_until_it_is_confirmed(site: Site) -> None:
    async def start(file: Path) -> None:
        async with worker({"offset.storage.file.filename": str(file)}).running("http://worker:8083"):
            pass

    with TemporaryDirectory() as directory:
        file = Path(directory, "offsets")
        file.write_bytes(encode({b'["lines",{"file":"a"}]': b'{"line":2}'}))
        await write_past_backup(site)
        await start(file)
        await restore_and_grow(site)
        with pytest.raises(ConnectError, match=r"or delete \S+offsets.cluster"):
            await start(file)
        file.with_suffix(".cluster").unlink()
        await start(file)


async def start_streams(directory: str, *, is_global: bool) -> tuple[Runner, "asyncio.Task[None]"]:
    app = App("ward", **ADDRESS)
    vitals = Topic("vitals", key=str, value=str)
    if is_global:
        app.global_table(vitals, name="state")
        app.stream(Topic("beds")).to(Topic("copies"))
    else:
        app.stream(vitals).group_by_key().count(name="state")
    state = StateDirectory(Path(directory), "process")
    process = Runner(app.topology, app.settings, state, run_heartbeats=lambda work: work)
    run = asyncio.create_task(process.run())
    await process.running.wait()
    await asyncio.sleep(1)
    return process, run


@pytest.mark.parametrize("is_global", [False, True])
def test_streams_exits_and_then_discards_its_local_state(tmp_path: Path, is_global: bool) -> None:
    @on_site(group_streams_initial_rebalance_delay_ms="0")
    async def scenario(site: Site) -> None:
        await site.admin.create_topic("beds")
        await site.write("kept", key="kept")
        _, run = await start_streams(f"{tmp_path}/old", is_global=is_global)
        await write_past_backup(site)
        await asyncio.sleep(1)
        await restore_and_grow(site)
        with pytest.raises(ClusterRestored):
            await run
        for name in ("empty", "old"):  # the first process lets the changelog grow past the old state
            process, run = await start_streams(f"{tmp_path}/{name}", is_global=is_global)
            [replica] = process.replicas("state")
            assert [key for key in ("kept", "lost", "new") if replica.store.get(key)] == ["kept", "new"]
            process.stop(leave_group=True)
            await run

    scenario()


def registry() -> TopicReader:
    return TopicReader(RegistryConfig.configured({"kafkastore.bootstrap.servers": SERVERS}))


@on_site()
async def test_a_registry_that_kept_running_needs_a_restart(site: Site) -> None:
    async with (reader := registry()).reading():
        await site.back_up()
        await site.lose_and_restore()
        assert not await reader.refresh()
        assert reader.failure is not None


@on_site()
async def test_each_restore_of_a_backup_skips_the_schema_ids_of_all_earlier_clusters(site: Site) -> None:
    async with (reader := registry()).reading():
        await site.back_up()
    for _ in range(2):
        lost_id = reader.state.last_id + 50
        await asyncio.sleep(60)
        await site.lose_and_restore()
        async with (reader := registry()).reading():
            assert reader.state.last_id > lost_id
