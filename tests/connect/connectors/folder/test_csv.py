"""`FolderSource` reads CSV files with empty cells, without a header, or with a title above the rows."""

from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect import ConnectError
from ottla.connect.connectors.folder.source import FolderSource
from ottla.testing import check_source
from tests.connect.connectors.folder.test_source import AT_ONCE, TOLERANT, values, watching
from tests.connect.connectors.test_file_stream import append

CSV = {"format": "csv"}
NO_HEADER = {"csv.first.row.as.header": "false", "csv.columns": "patient,bed"}
TITLE = 'Export of "Ward 7\n\n'
ROWS = [{"patient": "ana", "bed": "1"}, {"patient": "luis", "bed": "2"}]


@pytest.mark.parametrize(("indicator", "empty"), [(None, ""), ("NEITHER", ""), ("BOTH", None)])
def test_empty_cells_are_null_only_on_request(
    indicator: str | None, empty: str | None, tmp_path: Path
) -> None:
    (tmp_path / "a").write_text('a,b,c\n,"", \n')
    config = {"csv.null.field.indicator": indicator} if indicator else {}
    with watching(tmp_path, **CSV, **config) as source:
        [record] = source.read(1)

    assert record.value == {"a": empty, "b": empty, "c": " "}
    assert record.value_schema is not None
    assert {field.optional for field in record.value_schema.fields.values()} == {empty is None}


def test_quotes_are_ordinary_characters_on_request(tmp_path: Path) -> None:
    (tmp_path / "a").write_text('id|size|"ward"\n1|"|A\n2|small|B\n3|2"|C\n')
    with watching(tmp_path, **CSV, **{"csv.delimiter": "|", "csv.ignore.quotations": "true"}) as source:
        assert values(source) == [
            {"id": "1", "size": '"', '"ward"': "A"},
            {"id": "2", "size": "small", '"ward"': "B"},
            {"id": "3", "size": '2"', '"ward"': "C"},
        ]


def test_the_first_row_is_a_record_if_there_is_no_header(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("ana,1\ntoo,many,fields\nluis,2\n")
    with watching(tmp_path, **CSV, **NO_HEADER, **TOLERANT) as source:
        assert (values(source), len(source.failed_records)) == (ROWS, 1)


@pytest.mark.parametrize("has_header", [True, False])
def test_lines_are_skipped_only_at_the_start_of_a_file(has_header: bool, tmp_path: Path) -> None:
    (tmp_path / "a").write_text(TITLE + "patient,bed\n" * has_header + "ana,1\nluis,2\n" * 300)
    config = {"csv.skip.lines": 2, "record.max.bytes": 1024, **({} if has_header else NO_HEADER)}
    with watching(tmp_path, **CSV, **config) as source:
        assert values(source) == ROWS * 300


@pytest.mark.integration
@pytest.mark.parametrize("has_header", [True, False])
def test_a_restart_does_not_skip_lines_again(has_header: bool, tmp_path: Path) -> None:
    (tmp_path / "a").write_text(TITLE + "patient,bed\n" * has_header + "ana,1\nluis,2\n")
    config = {"folder": tmp_path, "topic": "t", "csv.skip.lines": 2, **({} if has_header else NO_HEADER)}
    check_source(FolderSource, lambda: CSV | config, ROWS)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_skipped_lines_may_arrive_byte_by_byte(encoding: str, tmp_path: Path) -> None:
    found = []
    with watching(tmp_path, **CSV, **{"csv.skip.lines": 2}) as source:
        for byte in '"\r\n\r\nbed\r\n1\r\n'.encode(encoding):
            append(tmp_path / "a", bytes([byte]))
            found += values(source)

    assert found == [{"bed": "1"}]


def test_skipped_lines_may_be_undecodable_and_fill_several_batches(tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(b"Espa\xf1a\n" * 500 + b"bed\n1")
    with watching(tmp_path, **CSV, **AT_ONCE, **{"csv.skip.lines": 500, "record.max.bytes": 1024}) as source:
        assert values(source) == [{"bed": "1"}]


def test_the_error_for_an_overlong_skipped_line_names_the_limit(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("x" * 2000 + "\nbed\n1\n")
    with (
        watching(tmp_path, **CSV, **{"csv.skip.lines": 1, "record.max.bytes": 1024}) as source,
        pytest.raises(ConnectError, match=r"record\.max\.bytes"),
    ):
        source.read()


@pytest.mark.parametrize(
    ("config", "reason"),
    [
        ({"csv.first.row.as.header": "false"}, "csv.columns is required"),
        ({"csv.columns": "patient,bed"}, "csv.first.row.as.header=false"),
        (NO_HEADER | {"csv.columns": "bed,bed"}, "unique"),
        (NO_HEADER | {"csv.columns": "bed,,ward"}, "empty"),
        ({"csv.null.field.indicator": "EMPTY_QUOTES"}, "NEITHER, BOTH"),
        ({"csv.skip.lines": "-1"}, "at least 0"),
        ({"csv.skip.lines": "1", "format": "lines"}, "format=csv"),
        ({"csv.ignore.quotations": "true", "format": "json"}, "format=csv"),
    ],
)
def test_contradictory_csv_settings_are_rejected(config: dict[str, str], reason: str, tmp_path: Path) -> None:
    with pytest.raises(ConfigException, match=reason):
        FolderSource.from_properties({"folder": str(tmp_path), "topic": "t", **CSV, **config})
