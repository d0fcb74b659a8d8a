"""Tests for Kafka's FileStream source and sink connectors."""

import os
from pathlib import Path

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.file_stream_sink import FileStreamSink
from ottla.connect.connectors.file_stream_source import FileStreamSource
from ottla.testing import SinkDriver, SourceDriver, check_sink, check_source


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "lines.txt"


def lines(driver: SourceDriver, count: int | None = None) -> list[str]:
    return [record.value for record in driver.read(count)]


def append(file: Path, data: bytes) -> None:
    with file.open("ab") as output:
        output.write(data)


@pytest.mark.integration
def test_the_source_resumes_exactly_after_any_line(file: Path) -> None:
    file.write_bytes("José\n\r\nwindows\r\nmac\rlast\n".encode())
    values = ["José", "", "windows", "mac", "last"]
    check_source(FileStreamSource, lambda: {"file": file, "topic": "t"}, values)


def test_a_line_is_read_only_once_it_is_complete(file: Path) -> None:
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        found = []
        for byte in "é\r\nb\n".encode():
            found += lines(source)
            append(file, bytes([byte]))
        assert found + lines(source) == ["é", "b"]


def test_a_byte_order_mark_is_not_part_of_the_first_line(file: Path) -> None:
    file.write_text("José\n", encoding="utf-8-sig")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        assert lines(source) == ["José"]


def test_a_line_that_is_not_utf_8_is_an_invalid_record_that_names_its_file_and_line(file: Path) -> None:
    file.write_bytes(b"a\r\nb\rc\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t", "errors.tolerance": "all"}) as source:
        source.read(3)
        source.restart()
        append(file, b"Jos\xe9\nk\0v\0x\nJos\xe9\n")
        assert lines(source, 1) == ["k\0v\0x"]
        file.rename(file.with_suffix(".1"))
        file.write_bytes(b"Jos\xe9\nd\n")
        assert lines(source, 1) == ["d"]
        assert [record.rejection for record in source.failed_records] == [
            f"{file} is not UTF-8 text (line {number}). Save it as UTF-8." for number in (4, 6, 1)
        ]


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", ["ana\r\nluis\r\n", "Юлия\n" * 2])
def test_utf_16_stops_the_task_even_if_errors_are_tolerated(file: Path, encoding: str, text: str) -> None:
    file.write_bytes(text.encode(encoding))
    with (
        SourceDriver(FileStreamSource, {"file": file, "topic": "t", "errors.tolerance": "all"}) as source,
        pytest.raises(ConnectError, match=r"lines\.txt is in UTF-16\. Save it as UTF-8"),
    ):
        source.poll()


def test_a_line_may_be_longer_than_one_read(file: Path) -> None:
    file.write_text("a" * 3_000_000 + "\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        assert len(lines(source, 1)[0]) == 3_000_000


def test_a_rotated_file_is_read_to_its_end_before_the_new_one(file: Path) -> None:
    file.write_text("a\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        source.read(1)
        append(file, b"b\n")
        file.rename(file.with_suffix(".1"))
        file.write_text("a new file\n")
        assert lines(source, 2) == ["b", "a new file"]


def test_the_last_line_of_a_rotated_file_needs_no_line_break(file: Path) -> None:
    file.write_text("a\nlast")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}, timeout_ms=60_000) as source:
        source.read(1)
        file.rename(file.with_suffix(".1"))
        file.write_text("a new file\n")
        assert lines(source, 2) == ["last", "a new file"]


@pytest.mark.parametrize("restarts", [False, True])
def test_several_rotations_between_two_polls_lose_no_file(file: Path, *, restarts: bool) -> None:
    file.write_text("a\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}, timeout_ms=60_000) as source:
        source.read(1)
        file.rename(f"{file}.4")
        rotated = {"5": "older\n", "4": "", "9": "a\n", "3": "b\n", "2": "", "1": "c\n", "1.gz": "packed\n"}
        for time_s, (suffix, text) in enumerate(rotated.items()):
            append(Path(f"{file}.{suffix}"), text.encode())
            os.utime(f"{file}.{suffix}", (time_s, time_s))
        file.write_text("d\n")
        for line in "bcd":
            if restarts:
                source.restart()
            assert lines(source, 1) == [line]


def test_a_truncated_file_is_read_from_its_beginning(file: Path) -> None:
    file.write_text("a long line\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        source.read(1)
        file.write_text("b\n")
        assert lines(source, 1) == ["b"]


def test_the_error_for_a_source_without_a_file_names_the_setting() -> None:
    with pytest.raises(ConnectError, match="Set `file` to a path"):
        SourceDriver(FileStreamSource, {"topic": "t"})


@pytest.mark.integration
def test_the_sink_loses_nothing(file: Path) -> None:
    def prepare() -> dict[str, Path]:
        file.unlink(missing_ok=True)
        return {"file": file}

    check_sink(FileStreamSink, prepare, ["a", "b"], lambda: file.read_text().splitlines())


def test_the_sink_prints_values_as_java_does(file: Path) -> None:
    with SinkDriver(FileStreamSink, {"file": file}) as sink:
        sink.write(None, {"bed": 7}, [True])
    assert file.read_text() == "null\n{bed=7}\n[true]\n"


def test_the_sink_does_not_append_to_a_partially_written_line(file: Path) -> None:
    file.write_text("whole\ncu")
    with SinkDriver(FileStreamSink, {"file": file}) as sink:
        sink.write("cut")
    assert file.read_text() == "whole\ncu\ncut\n"


def test_a_file_overwritten_with_longer_content_is_read_from_the_beginning(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("old\n")
    with SourceDriver(FileStreamSource, {"file": tmp_path / "a", "topic": "t"}) as source:
        source.read()
        (tmp_path / "a").write_text("a longer line\n")
        assert source.read(1)[0].value == "a longer line"


@pytest.mark.parametrize(("old_name", "rest"), [("lines.txt.1", ["b"]), ("other", [])])
def test_a_rotation_during_downtime_is_detected(old_name: str, rest: list[str], file: Path) -> None:
    file.write_text("a\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        source.read(1)
        append(file, b"b\n")
        file.rename(file.with_name(old_name))
        file.write_text("a new file\n")
        for line in [*rest, "a new file"]:
            source.restart()
            assert lines(source, 1) == [line]
        source.restart()
        assert lines(source) + lines(source) == []


@pytest.mark.parametrize("size", [2, 2**17 + 1])
def test_nul_bytes_left_by_a_truncation_are_skipped(size: int, file: Path) -> None:
    file.write_bytes(bytes(size) + b"a\n")
    with SourceDriver(FileStreamSource, {"file": file, "topic": "t"}) as source:
        assert lines(source, 1) == ["a"]


@pytest.mark.parametrize("is_created", [False, True])
def test_the_sink_writes_to_a_new_file_after_a_rotation(file: Path, *, is_created: bool) -> None:
    with SinkDriver(FileStreamSink, {"file": file}) as sink:
        sink.write("a")
        old = file.rename(file.with_suffix(".1"))
        if is_created:
            file.touch()
        sink.write("b")
    assert (old.read_text(), file.read_text()) == ("a\n", "b\n")
