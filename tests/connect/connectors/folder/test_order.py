"""Tests when a last line without a line break is read, and whether newer files wait for it."""

import json
import os
from pathlib import Path

import pytest

from ottla.connect import ConnectError
from tests.connect.connectors.folder.conftest import Clock
from tests.connect.connectors.folder.test_source import A_MINUTE, AT_ONCE, LOGS, TOLERANT, values, watching
from tests.connect.connectors.test_file_stream import append

BRIEFLY = {"last.line.wait.ms": 100}
HL7 = "MSH|^~\\&|LAB||||20260211||ORU^R01|1|P|2.5\rPID|||4711\r"


def write_backlog(folder: Path, older: str, newer: str) -> None:
    (folder / "older").write_text(older)
    os.utime(folder / "older", (60, 60))
    (folder / "newer").write_text(newer)


@pytest.mark.parametrize(
    ("format_", "older", "newer"),
    [("csv", "bed\n1\n2", "bed\n3\n4"), ("json", '{"bed":"1"}\n{"bed":"2"}', '{"bed":"3"}\n{"bed":"4"}')],
)
def test_a_backlog_without_final_line_breaks_stays_in_order(
    format_: str, older: str, newer: str, tmp_path: Path
) -> None:
    write_backlog(tmp_path, older, newer)
    with watching(tmp_path, format=format_, **BRIEFLY) as source:
        assert [record.value["bed"] for record in source.read(4)] == ["1", "2", "3", "4"]


@pytest.mark.parametrize("format_", ["csv", "lines"])
def test_newer_files_wait_for_a_stalled_upload(format_: str, tmp_path: Path) -> None:
    write_backlog(tmp_path, "glucose\n12", "glucose\n90\n")
    with watching(tmp_path, format=format_, **A_MINUTE) as source:
        found = values(source)
        append(tmp_path / "older", b"5\n")
        source.restart()
        found += values(source)

    assert [row["glucose"] if format_ == "csv" else row for row in found if row != "glucose"] == ["125", "90"]


@pytest.mark.parametrize(
    ("format_", "older", "newer"), [("csv", "bed\n1", "bed\n2\n"), ("hl7", HL7, HL7 * 2)]
)
def test_without_a_choice_no_file_overtakes_an_open_record(
    format_: str, older: str, newer: str, tmp_path: Path
) -> None:
    write_backlog(tmp_path, older, newer)
    with watching(tmp_path, format=format_) as source:
        for _ in range(2):
            with pytest.raises(ConnectError, match="older has no end, and newer would overtake it"):
                source.poll()
            source.restart()


@pytest.mark.parametrize(
    ("format_", "older"),
    [("csv", "bed\n1\n"), ("csv", "bed"), ("csv", "bed\n1\n\0\0\0"), ("json", "[1]"), ("hl7", HL7 + "BTS|1")],
)
def test_files_that_end_with_a_whole_record_need_no_choice(
    format_: str, older: str, clock: Clock, tmp_path: Path
) -> None:
    write_backlog(tmp_path, older, older)
    with watching(tmp_path, format=format_) as source:
        found = values(source)
        clock.now_s += 3_600
        assert len(found + values(source)) == (0 if older == "bed" else 2)


def test_without_a_choice_an_open_record_that_stays_stops_the_task(clock: Clock, tmp_path: Path) -> None:
    (tmp_path / "a").write_text("90\n12")
    with watching(tmp_path) as source:
        assert values(source) == ["90"]
        clock.now_s += 60
        for _ in range(2):  # the worker restarts a failed task, which must not look healthy then
            with pytest.raises(ConnectError, match=r"hasn't changed for a minute\. Set last\.line\.wait\.ms"):
                values(source)
            source.restart()


def test_the_status_shows_an_open_record_that_stays_in_a_log(clock: Clock, tmp_path: Path) -> None:
    (tmp_path / "a").write_text("12")
    with watching(tmp_path, **LOGS) as source:
        assert (values(source), source.warning) == ([], None)
        clock.now_s += 60
        assert values(source) == []
        assert "/a has no end" in str(source.warning)

        append(tmp_path / "a", b"5\n")
        assert (values(source), source.warning) == (["125"], None)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("name", ["older", "newer"])
@pytest.mark.parametrize("replacement", [None, "bed\n1\n9\n"])
def test_the_task_fails_once_if_a_waiting_record_is_replaced_or_deleted(
    replacement: str | None, name: str, restarts: bool, tmp_path: Path
) -> None:
    write_backlog(tmp_path, "bed\n1\n2", "bed\n3\n")
    with watching(tmp_path, format="csv", **A_MINUTE) as source:
        values(source)
        (tmp_path / name).unlink()
        if replacement:
            (tmp_path / name).write_text(replacement)
        if restarts:
            source.restart()

        with pytest.raises(ConnectError, match=f"/{name} was replaced or deleted"):
            values(source)
        source.restart()
        assert ({"bed": "3"} in values(source)) == (name == "older")
        assert f"/{name} was replaced or deleted" in str(source.warning)


@pytest.mark.parametrize(("retry", "later_s"), [("125\n", 0), ("90\n", 86_401)], ids=["retried", "a day"])
def test_the_warning_about_a_loss_ends_when_the_records_return_or_after_a_day(
    retry: str, later_s: int, clock: Clock, tmp_path: Path
) -> None:
    (tmp_path / "a").write_text("12")
    with watching(tmp_path, **A_MINUTE) as source:
        values(source)
        (tmp_path / "a").unlink()
        with pytest.raises(ConnectError, match="replaced or deleted"):
            values(source)
        source.restart()

        (tmp_path / "a").write_text(retry)
        clock.now_s += later_s
        assert (values(source), source.warning, len(source.offsets())) == ([retry.strip()], None, 1)


def test_the_status_shows_a_file_that_holds_up_others_by_growing(clock: Clock, tmp_path: Path) -> None:
    write_backlog(tmp_path, "1", "2\n")
    with watching(tmp_path, **A_MINUTE) as source:
        for _ in range(4):
            assert source.warning is None
            assert values(source) == []
            append(tmp_path / "older", b"1")
            clock.now_s += 45
        assert "/older keeps growing" in str(source.warning)


def test_a_file_that_has_waited_is_skipped_once_the_pattern_excludes_it(tmp_path: Path) -> None:
    write_backlog(tmp_path, "1", "2\n")
    with watching(tmp_path, **A_MINUTE) as before:
        values(before)
        with watching(tmp_path, pattern="older", **AT_ONCE) as after:
            after._stored = before._stored
            after.restart()
            assert values(after) == ["1"]


def test_the_task_fails_if_a_half_read_file_is_replaced(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n" * 5_000)
    with watching(tmp_path, **AT_ONCE, **{"record.max.bytes": 1024}) as source:
        assert len(source.poll()) < 5_000
        (tmp_path / "a").write_text("2\n")
        with pytest.raises(ConnectError, match="/a was replaced or deleted"):
            values(source)


@pytest.mark.parametrize("restarts", [False, True])
def test_a_shortened_export_is_read_once_it_has_stopped_growing(
    restarts: bool, clock: Clock, tmp_path: Path
) -> None:
    (tmp_path / "a").write_text("1\n2\n3\n")
    with watching(tmp_path) as source:
        values(source)
        (tmp_path / "a").write_text("1\n2\n")
        if restarts:
            source.restart()
        assert values(source) == []
        clock.now_s += 60
        assert values(source) == ["1", "2"]


def test_a_large_folder_is_scanned_less_often_unless_a_file_arrives(clock: Clock, tmp_path: Path) -> None:
    for number in range(1_000):
        (tmp_path / str(number)).write_text("old\n")
    os.utime(tmp_path, (60, 60))
    with watching(tmp_path) as source:
        values(source)
        append(tmp_path / "0", b"grown\n")
        assert values(source) == []
        clock.now_s += 1
        assert values(source) == ["grown"]

        (tmp_path / "new").write_text("new\n")
        assert values(source) == ["new"]


def test_a_file_with_an_unfinished_title_delays_newer_files_only_once(tmp_path: Path) -> None:
    write_backlog(tmp_path, "No data", "Beds\nbed\n2\n")
    with watching(tmp_path, format="csv", **BRIEFLY, **{"csv.skip.lines": 1}) as source:
        assert source.read(1)[0].value == {"bed": "2"}


def test_a_last_row_that_is_never_read_does_not_block_newer_files(tmp_path: Path) -> None:
    write_backlog(tmp_path, "bed\n1", "bed\n2\n")
    with watching(tmp_path, format="csv", **LOGS) as source:
        assert values(source) == [{"bed": "2"}]


def test_an_unfinished_log_line_does_not_block_other_logs(tmp_path: Path) -> None:
    write_backlog(tmp_path, "unfinished", "complete\n")
    with watching(tmp_path) as source:
        assert values(source) == ["complete"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize("last", ['{"bed": [2]}', "[2]", ' {"bed": 2} \t'])
def test_a_complete_json_object_or_array_is_read_at_once(last: str, encoding: str, tmp_path: Path) -> None:
    (tmp_path / "a").write_text(f"1\n{last}", encoding=encoding)
    with (
        watching(tmp_path, format="json") as source,
        watching(tmp_path, format="json", **LOGS) as log,
    ):
        assert values(source) == values(log) == [1, json.loads(last)]


@pytest.mark.parametrize("last", ["12", '"bed"', "true", '{"bed": {"id": 1}', "[[1]", "}", "{}{}", "  "])
def test_any_other_last_json_line_waits_without_blocking_newer_files(last: str, tmp_path: Path) -> None:
    write_backlog(tmp_path, last, "[2]")
    with watching(tmp_path, format="json") as source:
        assert values(source) == [[2]]


def test_every_version_of_a_json_file_is_read_beside_an_unfinished_one(tmp_path: Path) -> None:
    write_backlog(tmp_path, '{"bed":', "")
    found = []
    with watching(tmp_path, format="json") as source:
        for version in range(4):
            (tmp_path / ".upload").write_text(json.dumps({"version": version}))
            (tmp_path / ".upload").replace(tmp_path / "newer")
            found += values(source)

    assert found == [{"version": version} for version in range(4)]


@pytest.mark.parametrize("line_break", ["\n", "\r\n", "\r", " \t\n"])
@pytest.mark.parametrize("step", [1, 4])
def test_json_lines_may_arrive_in_pieces(line_break: str, step: int, tmp_path: Path) -> None:
    data = line_break.join(["[1]", '{"é":"}"}', "[[3]]"]).encode()
    found = []
    with watching(tmp_path, format="json") as source:
        for start in range(0, len(data), step):
            append(tmp_path / "a", data[start : start + step])
            found += values(source)

    assert found == [[1], {"é": "}"}, [[3]]]


def test_text_that_follows_a_json_object_on_its_line_is_an_invalid_record(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("[1]")
    with watching(tmp_path, format="json", **TOLERANT) as source:
        found = values(source)
        for data in (b"[2]", b"[3]\n[4]"):
            append(tmp_path / "a", data)
            found += values(source)

        assert (found, [record.value for record in source.failed_records]) == ([[1], [4]], [b"[2][3]\n"])
