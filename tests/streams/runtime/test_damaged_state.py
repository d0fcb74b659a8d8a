"""Tests that corrupt on-disk state is restored, and that a failing disk stops the application with a
message."""

import os
import resource
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams import App, Topic
from ottla.streams.program.error_messages import exit_on_expected_errors
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.state.backends.disk import DiskState
from ottla.streams.state.backends.rocksdb import RocksState
from ottla.streams.state.backends.task_state import StateFailed, TaskState
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.stored_formats import disk_formats
from tests.client.running import run
from tests.streams.runtime.test_running import WordCount
from tests.support.own_process import in_own_process

pytestmark = pytest.mark.integration

Database = Callable[[Path, Mapping[str, str]], TaskState]
_STORES = {"counts": "integers"}
_OFFSETS = {TopicPartition("app-counts-changelog", 0): 7}
_KEYS = [b"%08d" % number for number in range(2_000)]
_ROCKSDB = pytest.param(RocksState, marks=pytest.mark.needs("rocksdict"))
each_database = pytest.mark.parametrize("database", [DiskState, _ROCKSDB])


def fill(state: TaskState) -> None:
    for key in _KEYS:
        state.storage("counts").put(key, os.urandom(100))
    state.commit(_OFFSETS)


def filled(database: Database, directory: Path) -> Path:
    """Store some state, and return its largest file."""
    with closing(database(directory, _STORES)) as state:
        fill(state)
    return max(directory.rglob("*"), key=lambda file: file.stat().st_size)


def overwrite_middle(file: Path) -> None:
    with file.open("r+b") as opened:
        opened.seek(file.stat().st_size // 8192 * 4096)
        opened.write(bytes(8192))


@contextmanager
def full_disk(file_bytes_max: int) -> Iterator[None]:
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (file_bytes_max, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)


@each_database
@pytest.mark.parametrize(
    "kept_share", [0.5, pytest.param(0, marks=pytest.mark.slow), pytest.param(0.95, marks=pytest.mark.slow)]
)
def test_state_is_complete_or_empty_whichever_file_is_truncated(
    database: Database, kept_share: float, tmp_path: Path
) -> None:
    filled(database, tmp_path / "0_0")
    for number, name in enumerate(each.relative_to(tmp_path / "0_0") for each in tmp_path.glob("0_0/**/*")):
        directory = tmp_path / f"1_{number}"
        filled(database, directory)
        if (directory / name).is_file():
            os.truncate(directory / name, int((directory / name).stat().st_size * kept_share))
        with closing(database(directory, _STORES)) as state:
            assert [key for key, _ in state.storage("counts").range()] == (_KEYS if state.offsets else [])


@each_database
def test_state_found_corrupt_at_runtime_is_empty_on_the_next_start(
    database: Database, tmp_path: Path
) -> None:
    overwrite_middle(filled(database, tmp_path / "0_0"))
    with closing(database(tmp_path / "0_0", _STORES)) as state, pytest.raises(StateFailed, match="0_0"):
        list(map(state.storage("counts").get, _KEYS))
    with closing(database(tmp_path / "0_0", _STORES)) as state:
        assert state.offsets == {}


@pytest.mark.needs("rocksdict")
@pytest.mark.parametrize("scan", ["range", "reverse_range"])
def test_a_rocksdb_scan_does_not_end_silently_at_a_corrupt_block(scan: str, tmp_path: Path) -> None:
    overwrite_middle(filled(RocksState, tmp_path / "0_0"))
    with closing(RocksState(tmp_path / "0_0", _STORES)) as state, pytest.raises(StateFailed):
        list(getattr(state.storage("counts"), scan)(b"", None))


@pytest.mark.parametrize(("crashes", "offsets"), [(2, _OFFSETS), (3, {})])
def test_lmdb_is_wiped_after_three_crashes_without_progress(
    crashes: int, offsets: object, tmp_path: Path
) -> None:
    """LMDB aborts the process at some damaged pages."""
    filled(DiskState, tmp_path / "0_0")
    for _ in range(crashes):
        with closing(DiskState(tmp_path / "0_0", _STORES)):
            files = {file: file.read_bytes() for file in (tmp_path / "0_0").iterdir()}
        for file, content in files.items():  # as if it had not been closed
            file.write_bytes(content)
    with closing(DiskState(tmp_path / "0_0", _STORES)) as state:
        assert state.offsets == offsets


@each_database
def test_a_copied_directory_is_not_trusted(database: Database, tmp_path: Path) -> None:
    """A copy of files that are in use has parts of different commits."""
    filled(database, tmp_path / "original/0_0")
    shutil.copytree(tmp_path / "original", tmp_path / "copy")
    with closing(database(tmp_path / "copy/0_0", _STORES)) as state:
        assert state.offsets == {}


@each_database
@pytest.mark.parametrize("file_bytes_max", [0, 100_000])
@in_own_process
def test_the_error_for_a_full_disk_names_the_directory(
    database: Database, file_bytes_max: int, tmp_path: Path
) -> None:
    with (
        pytest.raises(SystemExit, match=f"error: The state in {tmp_path}/0_0 can't be used: .* MB free"),
        exit_on_expected_errors(),
        full_disk(file_bytes_max),
        closing(database(tmp_path / "0_0", _STORES)) as state,
    ):
        fill(state)
    filled(database, tmp_path / "0_0")
    assert not (tmp_path / "0_0.1").exists()


def test_corrupt_state_does_not_cause_a_record_to_be_skipped(tmp_path: Path) -> None:
    app = App("app", dead_letter_topic="failed", retry_delays_ms=[])
    app.stream(Topic("beats", key=bytes, value=bytes)).group_by_key().count("counts")
    topology, (part,) = app.topology, app.topology.subtopologies()
    records: list[RawRecord] = [
        ConsumerRecord("beats", 0, offset, 0, key, b"x") for offset, key in enumerate(_KEYS)
    ]

    def count_all() -> None:
        with closing(DiskState(tmp_path / "0_0", disk_formats(topology, part))) as state:
            skipper = Skipper(topology, app.settings)
            task = StreamTask(
                topology, part, partition=0, now_ms=0, global_stores={}, state=state, skipper=skipper
            )
            task.process(records, now_ms=0)
            state.commit({})

    count_all()
    overwrite_middle(tmp_path / "0_0/data.mdb")
    with pytest.raises(StateFailed):
        count_all()


def test_an_application_restores_a_truncated_file_from_its_changelog(
    ottla_servers: str, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        await words.send("a b a")
        app, counts = words.app(state_dir=str(tmp_path))
        async with app:
            await words.results(3)
        os.truncate(next(tmp_path.rglob("data.mdb")), 8192)
        async with app:
            assert app.query(counts) == {"a": 2, "b": 1}
        assert "is corrupt and will be restored" in caplog.text

    run(work)


@each_database
@in_own_process
def test_state_stores_leave_file_descriptors_free_for_connections(database: Database, tmp_path: Path) -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (len(list(Path("/dev/fd").iterdir())) + 50, hard))
    with ExitStack() as stack:
        states = (stack.enter_context(closing(database(tmp_path / f"0_{at}", _STORES))) for at in range(50))
        with pytest.raises(StateFailed, match="ulimit -n"):
            list(states)
        for _ in range(10):
            stack.enter_context(Path(os.devnull).open())
