"""Tests for `finished.path`. The generated histories cover crashes and files that change during a move."""

import os
import re
from pathlib import Path
from zlib import crc32

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect import ConnectError
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.tasks.pipeline import StageError
from ottla.testing import SourceDriver
from tests.connect.connectors.folder.conftest import Clock
from tests.connect.connectors.folder.test_source import A_MINUTE, AT_ONCE, TOLERANT, values, watching
from tests.connect.connectors.folder.test_versions import store_old_offset, upload_and_rename
from tests.connect.connectors.test_file_stream import append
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
def test_a_file_is_moved_however_it_ends(config: dict[str, object], data: bytes, finished: Path) -> None:
    (finished.parent / "a").write_bytes(data)
    with moving(finished, **config, **TOLERANT, **{"record.max.bytes": 1024}) as source:
        values(source)

        assert (contents(finished.parent), contents(finished)) == ([], [data])


def test_a_file_that_is_delivered_again_is_read_again_and_gets_another_name(finished: Path) -> None:
    found = []
    with moving(finished) as source:
        for text in ("1\n", "1\n", "1\n2\n"):
            upload_and_rename(finished.parent / "beds.txt", text)
            found += values(source)

    assert (found, contents(finished)) == (["1", "1", "1", "2"], [b"1\n", b"1\n", b"1\n2\n"])
    assert all(re.fullmatch(r"beds\.\d{8}T\d{12}-[0-9a-f]{4}\.txt", path.name) for path in finished.iterdir())


def test_a_delivery_is_new_even_if_its_predecessor_has_not_moved_yet(finished: Path) -> None:
    found = []
    with moving(finished) as source:
        for _ in range(2):
            upload_and_rename(finished.parent / "doses.txt", "10 mg\n")
            found += [record.value for record in source.poll()]

    assert found == ["10 mg", "10 mg"]


def test_only_complete_files_are_read(clock: Clock, finished: Path) -> None:
    (finished.parent / "a").write_text("90\n12")
    with moving(finished, **A_MINUTE) as source:
        assert values(source) == []
        clock.now_s += 59
        append(finished.parent / "a", b"5")
        assert values(source) == []
        clock.now_s += 60
        assert (values(source), contents(finished)) == (["90", "125"], [b"90\n125"])


def test_a_moved_file_that_grows_within_a_day_is_resumed(clock: Clock, finished: Path) -> None:
    with moving(finished) as source, (finished.parent / "a").open("wb", buffering=0) as writer:
        writer.write(b"1\n")
        found = values(source)
        source.restart()
        clock.now_s += 86_000
        writer.write(b"2\n")

        assert (found + values(source), contents(finished)) == (["1", "2"], [b"1\n2\n"])


def test_only_the_last_moved_file_keeps_its_offset_for_more_than_a_day(clock: Clock, finished: Path) -> None:
    with moving(finished) as source:
        for name in "abc":
            (finished.parent / name).write_text("1\n")
            values(source)
        clock.now_s += 2 * 86_400
        values(source)
        source.restart()

        assert [offset["filename"] for _, offset in source.offsets()] == ["c"]


@pytest.mark.parametrize("name", ["é" * 125 + "a.txt", "a." + "x" * 253], ids=["stem", "suffix"])
def test_a_name_of_the_maximum_length_is_only_shortened_in_finished_path(name: str, finished: Path) -> None:
    with moving(finished) as source:
        for _ in range(2):
            (finished.parent / name).write_text("1\n")
            [record] = source.read()
            assert record.headers[0].value == name

    assert contents(finished) == [b"1\n", b"1\n"]


def test_after_a_restore_the_task_stops_and_names_the_files_to_move_back(
    clock: Clock, finished: Path
) -> None:
    with moving(finished, pattern="*_lab.txt") as source:
        for name in ("forgotten", "stored", "later", "last"):
            (finished.parent / f"{name}_lab.txt").write_text(f"{name}\n")
            clock.now_s += 2 * 86_400
            values(source)
            if name == "stored":
                backup = dict(source._stored)

        source._stored = backup
        with pytest.raises(ConnectError, match="was restored") as stop:
            source.restart()

        names, marker = re.search(r": (later\S+, last\S+)\. Then delete (\S+),", str(stop.value)).groups()
        for name in names.split(", "):
            (finished / name).rename(finished.parent / name)
        Path(marker).unlink()
        source.restart()
        assert values(source) == ["later", "last"]
        assert all(path.name.count(".") == 2 for path in finished.iterdir())


def test_after_a_restore_a_half_read_file_is_finished_first(finished: Path) -> None:
    for name, text in {"a": "1\n2\n", "b": "3\n"}.items():
        (finished.parent / name).write_text(text)
    with moving(finished) as source:
        values(source)
        for key, (partition, offset) in source._stored.items():
            earlier = {"position": 2, "checksum": crc32(b"1\n")} if offset["filename"] == "a" else {}
            source._stored[key] = SourceOffset(partition, offset | {"position": 0, "checksum": 0} | earlier)
        source.restart()

        assert values(source) == ["2", "3"]


def test_the_setting_can_only_be_removed_once_no_file_is_being_read(finished: Path) -> None:
    (finished.parent / "a").write_text("1\n")
    with moving(finished) as source:
        source.poll()
        with pytest.raises(ConnectError, match=r"\.reading still has files"):
            watching(finished.parent)
        values(source)

    with watching(finished.parent) as source:
        assert values(source) == []
    with moving(finished) as source:  # the offsets are gone, but Kafka wasn't restored
        assert values(source) == []


def test_two_connectors_with_different_patterns_share_a_folder(finished: Path) -> None:
    (finished.parent / "a.csv").write_text("1\n")
    (finished.parent / "b.txt").write_text("2\n")
    config = {"folder": finished.parent, "finished.path": finished, "topic": "t", **AT_ONCE}

    class Second(SourceDriver):
        connector = "second"

    with moving(finished, pattern="*.csv") as first:
        first.poll()
        with Second(FolderSource, {**config, "pattern": "*.txt"}) as second:
            assert (values(second), values(first)) == (["2"], [])
            first.restart()
            second.restart()


@pytest.mark.parametrize(
    "path", ["a.txt", "finished/a.3f9c0a71d2b4e865.txt"], ids=["half read", "just moved"]
)
def test_an_offset_without_a_claim_resumes_its_file(path: str, finished: Path) -> None:
    with moving(finished) as source:
        (finished.parent / path).write_text("1\n2\n")
        store_old_offset(source, "a.txt", b"1\n")

        assert (values(source), contents(finished)) == (["2"], [b"1\n2\n"])


def test_empty_unmatched_and_recently_changed_files_stay(finished: Path) -> None:
    (finished.parent / "empty.txt").touch()
    (finished.parent / "other.bak").write_text("1\n")
    with moving(finished, pattern="*.txt") as source:
        values(source)

    (finished.parent / "recent.txt").write_text("2\n")
    os.utime(finished.parent / "recent.txt", (60, 60))  # the writer's clock may be wrong
    with moving(finished, pattern="*.txt", **A_MINUTE) as source:
        assert (values(source), contents(finished)) == ([], [])


def test_an_invalid_row_can_be_corrected_where_the_error_says(clock: Clock, finished: Path) -> None:
    (finished.parent / "a").write_text("[1]\nnot JSON\n\n")
    with moving(finished, format="json", **A_MINUTE) as source:
        values(source)
        clock.now_s += 60
        for _ in range(2):
            with pytest.raises(StageError) as stop:
                values(source)
            source.restart()
        assert contents(finished) == []

        path = Path(re.search(r"(/\S+), line 2", str(stop.value))[1])
        path.rename(f"{path}.bak")  # as editors do
        path.write_text("[1]\n[2]\n")
        assert values(source) == [[2]]

        clock.now_s += 2 * 86_400
        source.restart()
        assert (values(source), contents(finished)) == ([], [b"[1]\n[2]\n"])


def test_a_failed_move_warns_and_is_retried_while_reading_continues(finished: Path) -> None:
    with moving(finished) as source:
        finished.rmdir()
        for name in "ab":
            (finished.parent / name).write_text(f"{name}\n")
            assert values(source) == [name]
            assert f"can't be moved to {finished}: No such file" in str(source.warning)

        finished.mkdir()
        assert (values(source), contents(finished), source.warning) == ([], [b"a\n", b"b\n"], None)


@pytest.mark.parametrize("link", ["finished", ".reading"])
def test_a_move_does_not_follow_a_link_out_of_the_allowed_paths(
    link: str, finished: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    outside = tmp_path_factory.mktemp("outside")
    (finished.parent / "a").write_text("1\n")
    with moving(finished) as source:
        source.allows = worker_config(keys={"allowed.paths": str(finished.parent)}).allows
        finished.rmdir()
        (finished.parent / link).symlink_to(outside)
        try:
            values(source)
            problem = source.warning
        except ConnectError as error:
            problem = error

    assert "allowed.paths" in str(problem)
    assert list(outside.iterdir()) == []


def test_a_forged_offset_can_not_move_a_file_out_of_the_folder(finished: Path) -> None:
    (finished / "planted.3f9c0a71d2b4e865.py").write_text("1\n2\n")
    with moving(finished) as source:
        store_old_offset(source, "../planted.py", b"1\n")
        values(source)

    assert contents(finished) == [b"1\n2\n"]


def test_a_finished_path_outside_the_allowed_paths_is_rejected(tmp_path: Path) -> None:
    config = {"folder": str(tmp_path / "in"), "finished.path": str(tmp_path / "out"), "topic": "t"}
    config["last.line.wait.ms"] = "0"
    with pytest.raises(ConfigException, match=r"finished\.path.*allowed\.paths"):
        worker_config(keys={"allowed.paths": config["folder"]}).check_paths(
            FolderSource.from_properties(config)
        )


def test_contradictory_settings_are_rejected(finished: Path) -> None:
    with pytest.raises(ConfigException, match="of 0 or more"):
        moving(finished, **{"last.line.wait.ms": -1})
    with pytest.raises(ConfigException, match="of 0 or more"):
        watching(finished.parent, **{"finished.path": finished})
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
