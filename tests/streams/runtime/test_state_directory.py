"""Tests that on-disk state is reused after a restart unless it is outdated."""

import asyncio
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from ottla.client import Admin, Producer, TopicPartition
from ottla.client.administering.offsets import delete_before
from ottla.client.connecting.cluster import cluster_of
from ottla.streams import App, RestoreProgress, Topic
from ottla.streams.program.reset import reset
from ottla.streams.runtime.state_directory import locked_state_directory
from ottla.streams.settings import StreamsSettings, UnusableSetting
from ottla.streams.state.backends.cleaning import delete_unused_state
from ottla.streams.state.backends.disk import DiskState
from tests.client.running import run
from tests.streams.runtime.test_running import WordCount
from tests.support.paths import ROOT
from tests.support.waiting import wait_until_async


def test_programs_without_a_state_dir_get_distinct_and_stable_directories() -> None:
    settings = StreamsSettings()
    with (
        locked_state_directory(settings, "ward") as first,
        locked_state_directory(settings, "ward") as second,
    ):
        assert first.path != second.path
    with locked_state_directory(settings, "ward") as again:
        assert again == first


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The home directory of a program outside of pytest. It does not exist yet."""
    monkeypatch.delenv("OTTLA_STATE_DIR")
    monkeypatch.delenv("XDG_STATE_HOME", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return tmp_path / "home"


def default_directory() -> Path:
    with locked_state_directory(StreamsSettings(), "ward") as directory:
        assert directory.path is not None
        return directory.path


def test_state_defaults_to_a_private_directory_under_home(home: Path) -> None:
    assert default_directory() == home / ".local/state/ottla/streams/1/ward"
    assert default_directory().stat().st_mode & 0o077 == 0


@pytest.mark.integration
def test_user_tests_do_not_write_state_to_the_home_directory(home: Path) -> None:
    test = home.parent / "test_ward.py"
    check = "assert default_directory().match('ottla-state-*/1/ward') and default_directory().is_dir()"
    test.write_text(f"from {__name__} import default_directory\ndef test(): {check}")
    command = [sys.executable, "-m", "pytest", "-p", "ottla.testing.plugin", test.name]
    environment = {**os.environ, "PYTHONPATH": f"{ROOT}:{ROOT}/src", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run(command, cwd=home.parent, env=environment, capture_output=True, check=True)
    assert not home.exists()


def test_state_is_temporary_and_this_is_logged_if_the_home_directory_is_not_writable(
    home: Path, caplog: pytest.LogCaptureFixture
) -> None:
    home.touch()
    assert default_directory() == home.parent / f"ottla-streams-{os.getuid()}/1/ward"
    assert "Set state_dir to a durable directory" in caplog.text


def test_the_error_names_the_settings_if_no_directory_is_writable(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home.touch()
    monkeypatch.setattr(tempfile, "tempdir", str(home))
    with pytest.raises(UnusableSetting, match="Set state_dir to a writable directory, or state_store"):
        App("ward").run()


def test_a_temporary_directory_readable_by_others_is_rejected(home: Path) -> None:
    home.touch()
    root = home.parent / f"ottla-streams-{os.getuid()}"
    root.mkdir()
    root.chmod(0o755)
    with pytest.raises(UnusableSetting, match="Other users"):
        App("ward").run()


def test_a_copied_state_directory_gets_a_new_process_id(tmp_path: Path) -> None:
    with locked_state_directory(StreamsSettings(state_dir=str(tmp_path / "original")), "ward") as original:
        shutil.copytree(tmp_path / "original", tmp_path / "copy")
    with locked_state_directory(StreamsSettings(state_dir=str(tmp_path / "copy")), "ward") as copy:
        assert copy.process_id != original.process_id


@pytest.mark.parametrize(("unused_ms", "kept"), [(3_600_000, ["0_0", "0_1"]), (0, ["0_1"])])
def test_state_is_deleted_if_it_has_been_closed_for_long_enough(
    tmp_path: Path, unused_ms: int, kept: list[str]
) -> None:
    DiskState(tmp_path / "0_0", {}).close()
    with closing(DiskState(tmp_path / "0_1", {})):
        asyncio.run(delete_unused_state(tmp_path, unused_ms))
    assert sorted(each.name for each in tmp_path.iterdir() if each.is_dir()) == kept


def test_a_running_application_deletes_state_for_tasks_it_does_not_own(
    ottla_servers: str, tmp_path: Path
) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        DiskState(tmp_path / words.id / "1_7", {}).close()
        async with words.app(state_dir=str(tmp_path), state_cleanup_delay_ms=10)[0]:
            await wait_until_async(lambda: not (tmp_path / words.id / "1_7").exists())

    run(work)


@pytest.mark.integration
@pytest.mark.parametrize(("max_age_ms", "is_resumed"), [(None, True), (0, False)])
def test_state_is_resumed_unless_it_is_too_old(
    ottla_servers: str, max_age_ms: int | None, *, is_resumed: bool
) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        await words.send("a b c d e")
        async with words.app()[0]:
            await words.results(5)
        reports: list[RestoreProgress] = []
        app, counts = words.app(state_cleanup_dir_max_age_ms=max_age_ms, restore_listener=reports.append)
        async with app:
            assert len(app.query(counts)) == 5
        assert (max((each.restored for each in reports), default=0) < 5) == is_resumed

    run(work)


@pytest.mark.integration
def test_state_that_predates_a_reset_on_another_machine_is_not_used(
    ottla_servers: str, tmp_path: Path
) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        here, counts = words.app(state_dir=str(tmp_path))
        elsewhere, _ = words.app(state_store="memory")
        await words.create_input(partitions=1)
        await words.send("old")
        async with here:
            await words.results(1)
        await reset(elsewhere.topology, elsewhere.settings, execute=True)
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.delete_topics([words.lines.name])
        await words.create_input(partitions=1)
        await words.send("a b c")
        async with elsewhere:
            await words.results(4)
        async with here:
            assert here.query(counts) == {"a": 1, "b": 1, "c": 1}

    run(work)


def test_a_table_is_read_again_after_its_offsets_were_deleted(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        beds = Topic(words.lines.name, key=str, value=int)
        app = App(words.id, bootstrap_servers=ottla_servers, topology_optimization="all")
        app.table(beds, name="beds").to(words.totals)
        async with Producer(bootstrap_servers=ottla_servers) as producer, app:
            await producer.send(beds, 12, key="ana")
            await words.results(1)
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.delete_group(words.id)
        async with app:
            assert await words.results(2) == [("ana", 12)] * 2

    run(work)


def test_a_global_table_resumes_from_its_on_disk_state(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        app, beds = words.app()[0], Topic(f"{words.id}-beds", key=str, value=int)
        table = app.global_table(beds)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(beds, 12, key="ana")
            async with app:
                await delete_before(cluster_of(producer), {TopicPartition(beds.name, 0): 1})
            await producer.send(beds, 14, key="luis")
        async with app:
            assert app.query(table) == {"ana": 12, "luis": 14}

    run(work)


@pytest.mark.integration
def test_a_restored_table_is_resumed_even_if_its_topic_ends_with_a_marker(
    ottla_servers: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        beds = Topic(words.lines.name, key=str, value=int)
        producer = Producer(bootstrap_servers=ottla_servers, transactional_id=words.id)
        async with producer, producer.transaction():
            await producer.send(beds, 12, key="ana")
        for start in range(3):
            app = App(
                words.id,
                bootstrap_servers=ottla_servers,
                state_store="lmdb" if start else "memory",
                topology_optimization="all",
            )
            app.table(beds, name="beds").to(words.totals)
            async with app:
                await words.results(1)
        assert "doesn't match its changelogs" not in caplog.text

    run(work)


def test_a_cancelled_start_releases_the_state_directory(tmp_path: Path) -> None:
    app, _ = WordCount("127.0.0.1:1").app(state_dir=str(tmp_path))

    async def work() -> None:
        for _ in range(2):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(app.__aenter__(), 0.05)

    run(work)
