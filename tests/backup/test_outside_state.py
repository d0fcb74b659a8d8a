"""Tests for external state that is newer than the restore point, even after the log has grown again."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from ottla.backup.errors import BackupError
from ottla.backup.repository.points import find_point
from ottla.client import ClusterRestored, Consumer, ConsumerGroupMetadata, Producer, Topic, TopicPartition
from ottla.client.core.stored_offset import Offsets
from ottla.connect import ConnectError, Sink, SinkRecord
from ottla.connect.herder.herder import Herder
from ottla.connect.herder.restored_offsets import confirm_offsets
from ottla.connect.hosts.host import InlineHost
from ottla.connect.storage.file_log import encode
from ottla.registry.config import RegistryConfig
from ottla.registry.topic_reader import TopicReader
from ottla.streams import App
from ottla.streams.runtime.runner import Runner
from ottla.streams.runtime.state_directory import StateDirectory
from tests.backup.site import ADDRESS, VITALS, Site, on_site
from tests.connect.tasks.running import exactly_once, runner, worker_config
from tests.sim.scenarios.object_store import SimStore

pytestmark = pytest.mark.integration

SERVERS = ADDRESS["bootstrap_servers"]
REFUSED = r"not stored with the id of the cluster restored\S+: vitals-0 at 2\."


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


async def cluster_id(site: Site) -> str:
    return (await site.admin.describe_cluster()).id


@on_site()
async def test_an_offset_is_rejected_after_a_restore_until_it_is_confirmed(site: Site) -> None:
    await write_past_backup(site)
    lost_id = await cluster_id(site)
    [end] = (await find_point(await site.repository())).restored_ends()["vitals"]
    await restore_and_grow(site)
    for stored in (2, (2, lost_id)):
        with pytest.raises(ClusterRestored, match=REFUSED):
            await first_value(stored)
    assert await first_value((end, await cluster_id(site))) == b"new"


@on_site()
async def test_resuming_at_the_restored_end_offset_skips_nothing_despite_an_open_transaction(
    site: Site,
) -> None:
    await site.write("kept")
    async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
        await producer.send("vitals", "committed after the restore point")
        [end] = (await site.back_up()).restored_ends()["vitals"]
    await restore_and_grow(site)
    assert await first_value((end, await cluster_id(site)), isolation_level="read_committed") == b"new"


@on_site()
async def test_an_offset_from_another_cluster_is_rejected_even_without_a_restore(site: Site) -> None:
    await site.write("a", "b")
    with pytest.raises(ClusterRestored, match="Check the bootstrap servers"):
        await first_value((1, "other"))
    assert await first_value(1) == b"b"


@on_site()
async def test_offset_zero_does_not_need_confirmation(site: Site) -> None:
    await write_past_backup(site)
    await site.lose_and_restore()
    assert await first_value(0) == b"kept"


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
async def test_a_transactional_producer_fails_after_a_restore_and_restarts_without_duplicates(
    site: Site,
) -> None:
    async def copy_next(producer: Producer) -> None:
        committed = (await site.admin.fetch_group_offsets("ward")).get(VITALS)
        offset = committed.offset if committed else 0
        producer.begin_transaction()
        await producer.send("copies", inputs[offset])
        await producer.send_offsets(ConsumerGroupMetadata("ward"), {VITALS: offset + 1})

    inputs = ["committed", "open at the point", "later"]
    await site.write(*inputs)
    async with Producer(transactional_id="copier", **ADDRESS) as producer:
        await copy_next(producer)
        await producer.commit_transaction()
        await copy_next(producer)
        await site.back_up()
        await site.lose_and_restore()
        with pytest.raises(ClusterRestored):
            await producer.commit_transaction()
    async with Producer(transactional_id="copier", **ADDRESS) as producer:
        for _ in inputs[1:]:
            await copy_next(producer)
            await producer.commit_transaction()
    assert list((await site.values("copies")).values()) == inputs


@on_site()
async def test_a_backup_that_kept_running_exits(site: Site) -> None:
    await write_past_backup(site)
    backup = asyncio.create_task(site.back_up(follows=True))
    await asyncio.sleep(1)
    await site.lose_and_restore()
    with pytest.raises(BackupError, match="with a new URL"):
        await backup


class Table(Sink):
    """Stores its offsets with its rows."""

    def __post_init__(self) -> None:
        self.rows = list[object]()
        self.offsets = dict[TopicPartition, tuple[int, str]]()

    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Offsets:
        return dict(self.offsets)

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self.rows += [record.value for record in records]
        self.offsets[VITALS] = records[-1].offset + 1, self.task.cluster_id


async def copy_to(table: Sink) -> None:
    task = runner(SERVERS, table, {"name": "table", "topics": "vitals"})
    asyncio.get_running_loop().call_later(5, task.stop)
    await task.run()


@on_site()
async def test_a_sink_fails_after_a_restore_until_its_offsets_are_confirmed(site: Site) -> None:
    await write_past_backup(site)
    await copy_to(table := Table())
    await restore_and_grow(site)
    for _ in range(2):
        with pytest.raises(ClusterRestored, match=REFUSED):
            await copy_to(table)
    table.offsets[VITALS] = 1, await cluster_id(site)
    await copy_to(table)
    assert table.rows == ["kept", "lost", "new", "newer"]


@on_site()
async def test_a_sink_that_missed_two_restores_resumes_where_the_first_restore_ended(site: Site) -> None:
    await site.admin.create_topic("empty")
    await write_past_backup(site)
    await restore_and_grow(site)
    site.store = SimStore()
    await site.back_up()
    await site.lose_and_restore()
    await site.admin.create_topic("later")
    await asyncio.sleep(1)
    properties = {"name": "a", "connector.class": "ahead.Ahead", "topics.regex": "[a-z]+"}
    confirmed = await confirm_offsets(worker_config(SERVERS), properties)
    assert {found.topic: found.offset for found in confirmed} == {"empty": 0, "later": 0, "vitals": 1}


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
async def test_a_standalone_worker_rejects_its_offset_file_until_it_is_confirmed(site: Site) -> None:
    async def start(file: Path) -> None:
        async with worker({"offset.storage.file.filename": str(file)}).running("http://worker:8083"):
            pass

    with TemporaryDirectory() as directory:
        file = Path(directory, "offsets")
        file.write_bytes(encode({b'["lines",{"file":"a"}]': b'{"line":2}'}))
        await write_past_backup(site)
        await start(file)
        await restore_and_grow(site)
        with pytest.raises(ConnectError, match=r"write that id into \S+offsets.cluster"):
            await start(file)
        file.with_suffix(".cluster").write_text(f"{await cluster_id(site)}\n")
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
    return TopicReader(RegistryConfig.from_properties({"kafkastore.bootstrap.servers": SERVERS}))


@on_site()
async def test_a_registry_that_kept_running_exits(site: Site) -> None:
    async def serve() -> None:
        async with registry().reading():
            await asyncio.Event().wait()

    serving = asyncio.create_task(serve())
    await asyncio.sleep(1)
    await site.back_up()
    await site.lose_and_restore()
    with pytest.raises(ClusterRestored):
        await serving


@on_site()
async def test_each_restore_skips_the_schema_ids_used_by_earlier_clusters(site: Site) -> None:
    async with (reader := registry()).reading():
        await site.back_up()
    for _ in range(2):
        lost_id = reader.state.last_id + 50
        await asyncio.sleep(60)
        await site.lose_and_restore()
        async with (reader := registry()).reading():
            assert reader.state.last_id > lost_id
