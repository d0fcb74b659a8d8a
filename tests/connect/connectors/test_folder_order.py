"""Tests when a last line without a line break is read, and whether newer files wait for it."""

import json
import os
from pathlib import Path

import pytest

from tests.connect.connectors.test_file_stream import append
from tests.connect.connectors.test_folder_source import TOLERANT, values, watching

BRIEFLY = {"last.line.wait.ms": 100}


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


def test_a_growing_file_does_not_block_newer_files(tmp_path: Path) -> None:
    write_backlog(tmp_path, "bed\n1", "bed\n2\n")
    with watching(tmp_path, format="csv") as source:
        found = values(source)
        append(tmp_path / "older", b"0")
        os.utime(tmp_path / "older", (120, 120))

        assert found + values(source) == [{"bed": "2"}]


def test_a_file_with_an_unfinished_title_delays_newer_files_only_once(tmp_path: Path) -> None:
    write_backlog(tmp_path, "No data", "Beds\nbed\n2\n")
    with watching(tmp_path, format="csv", **BRIEFLY, **{"csv.skip.lines": 1}) as source:
        assert source.read(1)[0].value == {"bed": "2"}


def test_a_last_row_that_is_never_read_does_not_block_newer_files(tmp_path: Path) -> None:
    write_backlog(tmp_path, "bed\n1", "bed\n2\n")
    with watching(tmp_path, format="csv", **{"last.line.wait.ms": -1}) as source:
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
        watching(tmp_path, format="json", **{"last.line.wait.ms": -1}) as strict,
    ):
        assert (values(source), values(strict)) == ([1, json.loads(last)], [1])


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
