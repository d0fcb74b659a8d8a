"""A last row without a line break doesn't end up behind the rows of newer files."""

import os
from pathlib import Path

import pytest

from tests.connect.connectors.test_file_stream import append
from tests.connect.connectors.test_folder_source import values, watching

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
