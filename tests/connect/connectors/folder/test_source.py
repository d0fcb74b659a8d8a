"""Tests that each record in a directory's files is read once, however the files grow or are renamed."""

import csv
import gzip
import io
import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.connect import ConnectError
from ottla.connect.connectors.folder.source import FolderSource
from ottla.testing import SourceDriver, check_source
from tests.connect.connectors.test_file_stream import append

TOLERANT = {"errors.tolerance": "all"}
AT_ONCE = {"last.line.wait.ms": 0}
LOGS = {"last.line.wait.ms": -1}
A_MINUTE = {"last.line.wait.ms": 60_000}


def watching(folder: Path, **config: object) -> SourceDriver:
    return SourceDriver(FolderSource, {"folder": folder, "topic": "t", **config})


def values(source: SourceDriver) -> list[Any]:
    """Return all that can be read now. The second read scans the folder again."""
    return [record.value for _ in range(2) for record in source.read()]


@pytest.mark.integration
def test_the_source_resumes_exactly_after_any_row_of_any_file(tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text('bed,note\n1,"two\nlines"\n\n2,\n')
    (tmp_path / "b.csv").write_text("ward\nnorth\n")
    rows = [{"bed": "1", "note": "two\nlines"}, {"bed": "2", "note": ""}, {"ward": "north"}]
    check_source(FolderSource, lambda: {"folder": tmp_path, "topic": "t", "format": "csv"}, rows)


@pytest.mark.integration
@pytest.mark.parametrize(
    "encoding",
    [
        "utf-8-sig",
        "utf-16",
        *(pytest.param(each, marks=pytest.mark.slow) for each in ("utf-8", "utf-16-be")),
    ],
)
def test_a_file_that_grows_byte_by_byte_yields_the_same_rows(encoding: str, tmp_path: Path) -> None:
    text = ("\ufeff" if encoding == "utf-16-be" else "") + 'name,note\r\nJosé,"a\r\nb"\r\n\u0a0d\u0d0a,\r\n'
    found = []
    with watching(tmp_path, format="csv") as source:
        for byte in text.encode(encoding):
            append(tmp_path / "a", bytes([byte]))
            found += values(source)
            source.restart()
    assert found == [{"name": "José", "note": "a\r\nb"}, {"name": "\u0a0d\u0d0a", "note": ""}]


@pytest.mark.integration
@settings(max_examples=25)
@given(st.lists(st.lists(st.text('a,"\r\n é', max_size=400), min_size=2, max_size=2), max_size=8))
def test_rows_read_back_as_they_were_written(rows: list[list[str]]) -> None:
    # Without the space, a cell's lines can look like whole rows, which is an error.
    rows = [[cell.replace(",", ", ") if {*"\r\n"} & {*cell} else cell for cell in row] for row in rows]
    not_blank = [row for row in rows if "".join(row).strip(" ")]
    text = io.StringIO()
    csv.writer(text).writerows([["x", "y"], *rows])
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "a").write_bytes(text.getvalue().encode())
        with watching(Path(folder), format="csv", **{"record.max.bytes": 2_000}) as source:
            assert [list(row.values()) for row in values(source)] == not_blank


@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize("pattern", ["*", "*.log"])
@pytest.mark.parametrize("copies", [True, False], ids=["copied and truncated", "renamed"])
def test_rotation_causes_no_loss_or_duplicates(
    copies: bool, pattern: str, is_running: bool, tmp_path: Path
) -> None:
    log, rotated = tmp_path / "a.log", tmp_path / "a.log.1"
    log.write_text("1\n")
    with watching(tmp_path, pattern=pattern) as source:
        found = values(source)
        append(log, b"2\n")
        if copies:
            rotated.write_bytes(log.read_bytes())
        else:
            log.rename(rotated)
        log.write_text("3\n4\n5\n")
        if not is_running:
            source.restart()
        found += values(source)
        source.restart()
        assert sorted(found + values(source)) == ["1", "2", "3", "4", "5"]


def test_a_new_file_with_an_old_name_and_the_same_header_is_read_from_its_beginning(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("bed\n1\n")
    with watching(tmp_path, format="csv") as source:
        values(source)
        (tmp_path / "a").write_text("bed\n2\n3\n")
        assert values(source) == [{"bed": "2"}, {"bed": "3"}]


def test_two_files_with_the_same_content_are_both_read(tmp_path: Path) -> None:
    with watching(tmp_path) as source:
        (tmp_path / "a").write_text("ok\n")
        values(source)
        (tmp_path / "b").write_text("ok\n")
        assert values(source) == ["ok"]


def test_a_temporarily_missing_file_is_not_read_again(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n")
    with watching(tmp_path) as source:
        values(source)
        (tmp_path / "a").unlink()
        values(source)
        (tmp_path / "a").write_text("1\n2\n")
        assert values(source) == ["2"]


def test_a_last_line_without_a_line_break_is_held_back(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n2")
    with watching(tmp_path) as patient, watching(tmp_path, **AT_ONCE) as hasty:
        assert (values(patient), values(hasty)) == (["1"], ["1", "2"])


def test_a_late_continuation_of_the_last_line_is_an_invalid_record(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("half")
    with watching(tmp_path, **AT_ONCE, **TOLERANT) as source:
        values(source)
        append(tmp_path / "a", b" written\nnext\n")
        source.restart()
        assert (values(source), [each.value for each in source.failed_records]) == (["next"], [b" written\n"])


@pytest.mark.parametrize(
    ("format_", "wrong"),
    [
        ("json", b"{"),
        ("json", b"NaN"),
        ("json", b"[" * 900),
        ("json", b"\xff"),
        ("json", b"1" * 5_000),
        ("csv", b"1,2"),
        ("csv", b'"a"b'),
        ("csv", b'"open'),
    ],
    ids=lambda each: repr(each)[:12],
)
def test_an_invalid_line_affects_only_itself(format_: str, wrong: bytes, tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(b"1\n" + wrong + b"\n2\n")
    config = {"record.max.bytes": 1024, "csv.skip.lines": 0}
    with watching(tmp_path, format=format_, **AT_ONCE, **TOLERANT, **config) as source:
        assert values(source) == ([1, 2] if format_ == "json" else [{"1": "2"}])
        assert b"".join(each.value for each in source.failed_records) == wrong + b"\n"


def test_the_error_for_an_unreadable_header_names_the_file(tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(b"n\xe4me\nana\n")
    with (
        watching(tmp_path, format="csv", **TOLERANT) as source,
        pytest.raises(ConnectError, match="/a: The head"),
    ):
        source.read()


@pytest.mark.parametrize("line_break", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_an_invalid_row_names_its_file_and_line(encoding: str, line_break: str, tmp_path: Path) -> None:
    lines = ["bed,note", '1,"two', 'lines"', "", "wrong", *["2,x"] * 500, "wrong", "3,x"]
    (tmp_path / "a.csv").write_bytes(line_break.join(lines).encode(encoding))
    with watching(tmp_path, format="csv", **AT_ONCE, **TOLERANT, **{"record.max.bytes": 1024}) as source:
        source.read(100)
        source.restart()
        values(source)
        places = [str(record.rejection).partition(": ")[0] for record in source.failed_records]

    assert places == [f"{tmp_path}/a.csv, line 5", f"{tmp_path}/a.csv, line 506"]


def test_the_files_before_an_unreadable_one_are_delivered(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n")
    (tmp_path / "b").write_bytes(gzip.compress(b"2\n"))
    with watching(tmp_path) as source:
        assert [record.value for record in source.poll()] == ["1"]
        with pytest.raises(ConnectError, match="gzip"):
            source.poll()


def test_one_poll_reads_many_small_files(tmp_path: Path) -> None:
    for number in range(50):
        (tmp_path / f"{number:02}").write_text(f"{number}\n")
    with watching(tmp_path) as source:
        assert [record.value for record in source.poll()] == [str(number) for number in range(50)]


def test_the_pattern_ignores_letter_case(tmp_path: Path) -> None:
    (tmp_path / "CENSO.CSV").write_text("1\n")
    with watching(tmp_path, pattern="censo*.csv") as source:
        assert values(source) == ["1"]


def test_a_name_that_is_not_utf_8_is_recognized_after_a_restart(tmp_path: Path) -> None:
    path = tmp_path / os.fsdecode(b"a\xf1o")
    path.write_text("1\n")
    with watching(tmp_path) as source:
        found = values(source)
        append(path, b"2\n")
        source.restart()
        assert found + values(source) == ["1", "2"]


def test_links_and_hidden_files_are_skipped(tmp_path: Path) -> None:
    (tmp_path / ".upload").write_text("a\n")
    (tmp_path / "link").symlink_to(__file__)
    with watching(tmp_path) as source:
        assert values(source) == []


def test_a_stray_quote_does_not_swallow_rows_up_to_the_next_quote(tmp_path: Path) -> None:
    (tmp_path / "a").write_text('name\n"ana\nben\n"eva"\n')
    with watching(tmp_path, format="csv", **TOLERANT) as source:
        assert values(source) == [{"name": "ben"}, {"name": "eva"}]


def test_a_field_may_have_thousands_of_lines(tmp_path: Path) -> None:
    (tmp_path / "a").write_text('id,note\n1,"' + 'a ""b""\n' * 3_000 + '"\n')
    with watching(tmp_path, format="csv") as source:
        assert values(source) == [{"id": "1", "note": 'a "b"\n' * 3_000}]


def test_a_slowly_reuploaded_file_is_not_read_again(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n2\n")
    with watching(tmp_path) as source:
        found = values(source)
        for text in ("", "1\n", "1\n2\n3\n"):
            (tmp_path / "a").write_text(text)
            found += values(source)
        assert found == ["1", "2", "3"]


@pytest.mark.parametrize("first", ["", "start\n"])
def test_a_successor_that_begins_like_the_rotated_file_loses_nothing(first: str, tmp_path: Path) -> None:
    (tmp_path / "a.log").write_text(first)
    with watching(tmp_path) as source:
        found = values(source)
        append(tmp_path / "a.log", b"old\n")
        (tmp_path / "a.log").rename(tmp_path / "a.log.1")
        (tmp_path / "a.log").write_text("start\nnew\n")
        assert sorted(found + values(source)) == ["new", "old", "start", *first.split()]


def test_a_deleted_file_is_not_mistaken_for_a_later_one_after_a_restart(tmp_path: Path) -> None:
    (tmp_path / "monday").write_text("ok\n")
    with watching(tmp_path) as source:
        values(source)
        (tmp_path / "monday").unlink()
        values(source)
        (tmp_path / "tuesday").write_text("ok\n")
        source.restart()
        assert values(source) == ["ok"]


@pytest.mark.parametrize("renames", [1, 2])
def test_a_rotation_during_a_scan_causes_no_duplicates(renames: int, tmp_path: Path) -> None:
    log = tmp_path / "a"
    log.write_text("1\n")
    listdir = os.scandir

    @contextmanager
    def list_and_rotate(folder: Path) -> Iterator[Iterator[os.DirEntry[str]]]:
        with listdir(folder) as entries:
            yield entries
        if log.exists():
            log.rename(tmp_path / "a.2")

    with watching(tmp_path, **LOGS) as source:
        found = values(source)
        append(log, b"2\n")
        if renames == 2:
            log = log.rename(tmp_path / "a.1")
        with patch("os.scandir", list_and_rotate):
            found += values(source)
        assert found + values(source) == ["1", "2"]


def test_a_utf_32_file_is_not_mistaken_for_utf_16(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n", encoding="utf-32")
    with watching(tmp_path) as source, pytest.raises(ConnectError, match="UTF-32"):
        source.read()


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_without_a_bom_needs_an_explicit_encoding(encoding: str, tmp_path: Path) -> None:
    (tmp_path / "a").write_text("José\nb\n", encoding=encoding)
    with watching(tmp_path, encoding="latin-1") as source, pytest.raises(ConnectError, match="utf-16-le"):
        source.read()
    with watching(tmp_path, encoding=encoding.upper()) as source:
        assert values(source) == ["José", "b"]


@pytest.mark.integration
@pytest.mark.parametrize("size", [2, 3, 1023, 1024, 1025, 5000])
def test_runs_of_nuls_before_lines_are_skipped(size: int, tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(bytes(size) + b"bed\n1\n" + bytes(size) + b"2\n" + bytes(size))
    config = {"folder": tmp_path, "topic": "t", "format": "csv", "record.max.bytes": 1024, **AT_ONCE}
    check_source(FolderSource, lambda: config, [{"bed": "1"}, {"bed": "2"}])


def test_json_numbers_keep_their_exact_value(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("[1.10, 0.10000000000000001, 12345678901234567890.10, 1e400]\n")
    with SourceDriver(FolderSource, {"folder": tmp_path, "topic": "t", "format": "json"}) as source:
        assert source.read(1)[0].value == [1.1, 0.1, Decimal("12345678901234567890.10"), Decimal("1e400")]


@pytest.mark.parametrize("format_", ["lines", "json", "csv", "hl7"])
def test_a_gzip_file_is_recognized_and_rejected(format_: str, tmp_path: Path) -> None:
    (tmp_path / "a.gz").write_bytes(gzip.compress(b"1\n2\n"))
    with watching(tmp_path, format=format_) as source, pytest.raises(ConnectError, match=r"a\.gz: .* gzip"):
        source.read()
