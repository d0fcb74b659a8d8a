"""Tests for `finished.path`. The generated histories cover crashes and files that change during a move."""

import os
import re
from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect import ConnectError
from ottla.connect.connectors.folder.mover import Mover
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.connectors.folder.tracker import TrackedFile
from ottla.connect.tasks.pipeline import StageError
from ottla.testing import SourceDriver
from tests.connect.connectors.test_folder_source import AT_ONCE, TOLERANT, values, watching
from tests.connect.connectors.test_folder_versions import upload_and_rename
from tests.connect.tasks.running import worker_config

MESSAGE = b"MSH|^~\\&|LAB||||20260211||ORU^R01|1|P|2.5\rPID|||4711\r"


@pytest.fixture
def finished(tmp_path: Path) -> Path:
    (tmp_path / "finished").mkdir()
    return tmp_path / "finished"


def moving(finished: Path, **config: object) -> SourceDriver:
    return watching(finished.parent, **{"finished.path": finished, **AT_ONCE, **config})


def contents(directory: Path) -> list[bytes]:
    return sorted(path.read_bytes() for path in directory.iterdir() if path.is_file())


@pytest.mark.parametrize(
    ("config", "data"),
    [
        ({}, b"1\n2"),
        ({}, b"1\n" + bytes(3000)),
        ({}, b"\xef\xbb\xbf"),
        ({}, b"1\n" + b"2" * 3000),
        ({"format": "csv"}, b"bed\n"),
        ({"format": "csv"}, b"bed\n1\n\n"),
        ({"format": "csv"}, b"bed\n1\ntoo,many\n"),
        ({"format": "csv"}, b'bed\n"open'),
        ({"format": "csv", "csv.skip.lines": 2}, b"No data\n"),
        ({"format": "json"}, b"[1]\n  "),
        ({"format": "hl7"}, MESSAGE),
        ({"format": "hl7"}, b"FHS|^~\\&\r" + MESSAGE + b"FTS|1\r\n"),
    ],
    ids=lambda each: repr(each)[:24],
)
def test_a_file_is_moved_and_forgotten_however_it_ends(
    config: dict[str, object], data: bytes, finished: Path
) -> None:
    (finished.parent / "a").write_bytes(data)
    with moving(finished, **config, **TOLERANT, **{"record.max.bytes": 1024}) as source:
        values(source)

        assert (contents(finished.parent), contents(finished), source.offsets()) == ([], [data], [])


def test_a_file_that_is_delivered_again_is_read_again_and_gets_another_name(finished: Path) -> None:
    found = []
    with moving(finished) as source:
        for text in ("1\n", "1\n", "1\n2\n"):
            upload_and_rename(finished.parent / "beds.txt", text)
            found += values(source)

    assert (found, contents(finished)) == (["1", "1", "1", "2"], [b"1\n", b"1\n", b"1\n2\n"])
    assert all(re.fullmatch(r"beds\.[0-9a-f]{16}\.txt", path.name) for path in finished.iterdir())


def test_an_upload_that_starts_like_a_deleted_file_is_left_alone_until_it_is_renamed(finished: Path) -> None:
    file = finished.parent / "beds.txt"
    upload = finished.parent / ".upload"
    file.write_text("1\n")
    with moving(finished) as source:
        finished.rmdir()  # delays the move, so that the sender can delete the file first
        assert values(source) == ["1"]

        file.unlink()
        upload.write_text("1\n2")
        finished.mkdir()
        assert (values(source), contents(finished)) == ([], [])

        upload.write_text("1\n22\n")
        upload.replace(file)
        assert (values(source), contents(finished)) == (["22"], [b"1\n22\n"])


def test_a_name_of_the_maximum_length_is_shortened(finished: Path) -> None:
    (finished.parent / ("é" * 125 + "a.txt")).write_text("1\n")
    with moving(finished) as source:
        values(source)

    assert contents(finished) == [b"1\n"]


def test_empty_unmatched_and_recently_changed_files_stay(finished: Path) -> None:
    (finished.parent / "empty.txt").touch()
    (finished.parent / "other.bak").write_text("1\n")
    with moving(finished, pattern="*.txt") as source:
        values(source)

    (finished.parent / "recent.txt").write_text("2\n")
    os.utime(finished.parent / "recent.txt", (60, 60))  # the writer's clock may be wrong
    with moving(finished, pattern="*.txt", **{"last.line.wait.ms": 3_600_000}) as source:
        assert (values(source), contents(finished)) == (["2"], [])


def test_a_failed_task_leaves_its_file(finished: Path) -> None:
    (finished.parent / "a").write_text("[1]\nnot JSON\n\n")
    with moving(finished, format="json") as source:
        for _ in range(2):
            with pytest.raises(StageError):
                values(source)
            source.restart()

    assert contents(finished) == []


def test_a_failed_move_warns_and_is_retried_while_reading_continues(finished: Path) -> None:
    with moving(finished) as source:
        finished.rmdir()
        for name in "ab":
            (finished.parent / name).write_text(f"{name}\n")
            assert values(source) == [name]
            assert f"can't be moved to {finished}: No such file" in str(source.warning)

        finished.mkdir()
        assert (values(source), contents(finished), source.warning) == ([], [b"a\n", b"b\n"], None)


def test_a_file_that_can_not_be_put_back_is_reported_until_it_is_removed(finished: Path) -> None:
    (finished.parent / "a").write_text("1\n")
    with moving(finished) as source:
        source.read(1)
        [(partition, _)] = source.offsets()
        target = finished / f"a.{partition['file']}"
        target.write_text("2\n")  # as if the task had renamed a replacement just before it was killed
        upload_and_rename(finished.parent / "a", "3\n")
        source.restart()

        assert (values(source), target.read_text()) == (["3"], "2\n")
        assert str(source.warning).startswith(f"{target} changed while it was being moved")

        target.unlink()
        assert (values(source), source.warning) == ([], None)


def test_a_move_does_not_follow_a_link_out_of_the_allowed_paths(
    finished: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    path = finished.parent / "a"
    path.write_text("1\n")
    worker = worker_config(keys={"allowed.paths": str(finished.parent)})
    mover = Mover(finished.parent, finished, worker.allows)
    finished.rmdir()
    finished.symlink_to(tmp_path_factory.mktemp("outside"))

    assert not mover.move([TrackedFile({"file": "1"}, "a", seen=path.stat())])
    assert "allowed.paths" in str(mover.warning)


def test_a_forged_offset_can_not_put_a_file_outside_the_allowed_paths(tmp_path: Path) -> None:
    folder = tmp_path / "in"
    (folder / "finished").mkdir(parents=True)
    (folder / "finished/planted.1.py").write_text("1\n")
    mover = Mover(folder, folder / "finished", worker_config(keys={"allowed.paths": str(folder)}).allows)
    mover.recover(TrackedFile({"file": "1"}, "../planted.py"))

    assert contents(tmp_path) == []


def test_a_finished_path_outside_the_allowed_paths_is_rejected(tmp_path: Path) -> None:
    config = {"folder": str(tmp_path / "in"), "finished.path": str(tmp_path / "out"), "topic": "t"}
    with pytest.raises(ConfigException, match=r"finished\.path.*allowed\.paths"):
        worker_config(keys={"allowed.paths": config["folder"]}).check_paths(
            FolderSource.from_properties(config)
        )


def test_contradictory_settings_are_rejected(finished: Path) -> None:
    with pytest.raises(ConfigException, match="of 0 or more"):
        moving(finished, **{"last.line.wait.ms": -1})
    with pytest.raises(ConfigException, match="same directory"):
        moving(finished, **{"finished.path": finished.parent})


@pytest.mark.parametrize(("path", "reason"), [("missing", "Create"), ("finished/..", "same directory")])
def test_an_unsuitable_directory_fails_the_task(path: str, reason: str, finished: Path) -> None:
    with pytest.raises(ConnectError, match=reason):
        moving(finished, **{"finished.path": finished.parent / path})


def test_a_directory_on_another_file_system_fails_the_task(finished: Path) -> None:
    assert Path("/dev").stat().st_dev != finished.stat().st_dev
    with pytest.raises(ConnectError, match="another file system"):
        moving(finished, **{"finished.path": "/dev"})
