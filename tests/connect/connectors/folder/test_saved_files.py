"""Files as people save them give the same records as clean ones, or an error that names the cause."""

import bz2
import io
import lzma
import zipfile
from pathlib import Path
from typing import Any

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.folder.source import FolderSource
from ottla.schemas.hl7.json_form import from_json
from tests.connect.connectors.folder.test_source import AT_ONCE, TOLERANT, values, watching
from tests.connect.connectors.folder.test_versions import store_old_offset
from tests.connect.connectors.test_file_stream import append
from tests.schemas.hl7_samples import admission

ROWS = [{"id": "1", "name": "Ana"}, {"id": "2", "name": "Luis"}]
NO_HEADER = {"csv.first.row.as.header": "false", "csv.columns": "id,name"}
SAVED = [
    "id;name\n1;Ana\n2;Luis\n",
    "id\tname\n1\tAna\n2\tLuis\n",
    "id|name\n1|Ana\n2|Luis\n",
    '"id";"name"\r\n"1";"Ana"\r\n"";""\r\n"2";"Luis"\r\n',
    "sep=;\r\nid;name\r\n1;Ana\r\n2;Luis\r\n",
    '\ufeff"SEP=^"\nid^name\n1^Ana\n2^Luis\n',
    "sep=;;\nid;name\n1;Ana\n2;Luis\n",
    "sep=\t\nid\tname\n1\tAna\n2\tLuis\n",
    " id\xa0, name \n1,Ana\n2,Luis\n",
    '"id", "name"\n1,Ana\n2,Luis\n',
    "\n  \n;;;\n,\nid;name\n;\n1;Ana\n \t\n;;;\n ; \n2;Luis\n;\n",
    "id,name\r\n1,Ana\r\n2,Luis\r\n\x1a",
    "id,name\r\n1,Ana\r\n2,Luis\r\n\x1a\r\n",
    'id,name\r\n1,Ana\r\n2,"Luis"\x1a\x1a',
]


def read(folder: Path, data: str | bytes, format_: str = "csv", **config: object) -> list[Any]:
    (folder / "a").write_bytes(data.encode() if isinstance(data, str) else data)
    with watching(folder, format=format_, **AT_ONCE, **config) as source:
        return values(source)


@pytest.mark.parametrize("text", SAVED)
def test_a_saved_csv_file_gives_the_rows_of_a_clean_one(text: str, tmp_path: Path) -> None:
    assert read(tmp_path, text) == ROWS


@pytest.mark.integration
@pytest.mark.parametrize(
    ("text", "config"), [(SAVED[5], {}), (SAVED[10], {}), ("\nsep=;\n1;Ana\n;\n2;Luis\n", NO_HEADER)]
)
def test_the_delimiter_is_found_again_after_a_restart_at_any_byte(
    text: str, config: dict[str, str], tmp_path: Path
) -> None:
    found = []
    with watching(tmp_path, format="csv", **config) as source:
        for byte in text.encode():
            append(tmp_path / "a", bytes([byte]))
            found += values(source)
            source.restart()
    assert found == ROWS


@pytest.mark.parametrize("start", ["id,name\n1,Ana\n", "id, name\n,\n", "sep=;\nid;name\n", ";\nid;name\n"])
def test_an_offset_of_the_first_release_resumes_in_the_middle_of_a_file(start: str, tmp_path: Path) -> None:
    (tmp_path / "a").write_text(start + ("2;Luis\n" if ";" in start else "2,Luis\n"))
    with watching(tmp_path, format="csv") as source:
        store_old_offset(source, "a", start.encode())
        assert values(source) == ROWS[1:]


@pytest.mark.parametrize(
    ("text", "config", "rows"),
    [
        ("id,a;b|c\n1,2;3;4;5\n", {}, [{"id": "1", "a;b|c": "2;3;4;5"}]),
        ('"a;b"\n"1;2"\n', {}, [{"a;b": "1;2"}]),
        ('"kg, net";"a|\nb"\n61,5;x\n', {}, [{"kg, net": "61,5", "a|\nb": "x"}]),
        ('2" tube;5" tube\n1;2\n', {}, [{'2" tube': "1", '5" tube': "2"}]),
        ('"a;b"\n1;2\n', {"csv.ignore.quotations": "true"}, [{'"a': "1", 'b"': "2"}]),
        ("note\na;b\nc\n;\n", {}, [{"note": "a;b"}, {"note": "c"}, {"note": ";"}]),
        ('note\n""\n', {}, [{"note": ""}]),
        ("a;b\n1;2\n", {"csv.delimiter": ","}, [{"a;b": "1;2"}]),
        ("codes\n1;2\n3;4\n", {"csv.delimiter": ","}, [{"codes": "1;2"}, {"codes": "3;4"}]),
        ("sep=;\na,b;c\n1;2\n", {"csv.delimiter": ","}, [{"a,b": "1", "c": "2"}]),
        ("id;;\n1;;\n", {}, [{"id": "1", "_2": "", "_3": ""}]),
        ("id;name;\n1;Ana;x\n", {}, [{"id": "1", "name": "Ana", "_3": "x"}]),
        ("name;ward;\nAna;B;\n", {}, [{"name": "Ana", "ward": "B", "_3": ""}]),
        (",name,ward\nx,Ana,B\n", {}, [{"_1": "x", "name": "Ana", "ward": "B"}]),
        (",name\n0,Ana\n", {}, [{"_1": "0", "name": "Ana"}]),
        ("id, id\n1, B\n", {}, [{"id": "1", "id_2": " B"}]),
        ("note\nsep=;\nJos\x1a\n", {}, [{"note": "sep=;"}, {"note": "Jos\x1a"}]),
        ("<ID>,[name]\n1,2\n", {}, [{"<ID>": "1", "[name]": "2"}]),
        ("id,dose\nP-1,none\nP-2,5\n", {}, [{"id": "P-1", "dose": "none"}, {"id": "P-2", "dose": "5"}]),
        ("MSH,PK\n1,2\n", {}, [{"MSH": "1", "PK": "2"}]),
        ("1;2,Ana\n", NO_HEADER, [{"id": "1;2", "name": "Ana"}]),
        ('{"a":1},Ana\n', NO_HEADER, [{"id": '{"a":1}', "name": "Ana"}]),
        ("Census;;\n\nid;name\n1;Ana\n", {"csv.skip.lines": 1}, ROWS[:1]),
    ],
)
def test_files_that_only_resemble_a_mistake_are_read_as_they_are(
    text: str, config: dict[str, str], rows: list[Any], tmp_path: Path
) -> None:
    assert read(tmp_path, text, **config) == rows


@pytest.mark.parametrize(
    "text",
    ["id;a|b\n1;2\n", "id;Apellidos, Nombre\n1;Pérez, Ana\n", "id\tGlucosa (mg/dl, ayunas)\n1\t95,5\n"],
)
def test_a_header_with_several_possible_delimiters_stops_the_task(text: str, tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=r"/a: .*Set csv\.delimiter"):
        read(tmp_path, text, **TOLERANT)


@pytest.mark.parametrize("delimiter", [",", ";"])
@pytest.mark.parametrize(
    "title",
    ["Census", "Census;;;", ";Census;;", "Census;Monday;;", "Census\nWard 7\n", "Census;;;\nWard 7;;;\n;;;"],
)
@pytest.mark.parametrize("count", [1, 30])
def test_a_title_stops_the_task_before_any_row_is_delivered(
    title: str, delimiter: str, count: int, tmp_path: Path
) -> None:
    text = f"{title}\nid;name;ward;bed\n" + "1;Ana;B;7\n" * count
    (tmp_path / "a").write_text(text.replace(";", delimiter))
    with (
        watching(tmp_path, format="csv", **TOLERANT) as source,
        pytest.raises(ConnectError, match=r"/a: .*title.*csv\.skip\.lines") as raised,
    ):
        source.poll()
    assert "Census" not in str(raised.value)


@pytest.mark.parametrize(
    "text",
    [
        "Census;2026;\nid;name;ward\n1;Ana;B\n",
        "Census,Ward B,11/02/2026,,\nid,name,ward,bed,SpO2\n1,Ana,B,2,98\n",
        "Census;2026;\n11/02/2026;Monday;\n;;\nid;2025;2026\n1;2;3\n",
        "Census,2026,\n,name,ward\n0,Ana,B\n",
    ],
)
def test_a_padded_title_with_several_cells_stops_the_task(text: str, tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=r"title.*csv\.skip\.lines"):
        read(tmp_path, text, **TOLERANT)


@pytest.mark.parametrize(
    "text",
    [
        "Census,11/02/2026\nid,name\n1,Ana\n",
        "Census;Ward B;Monday\n\nid;born;SpO2\nP-1;17/05/1980;98\nP-2;03/12/2001;\n",
        "Census\nid\n1\n2\n",
        "Census,Monday\nWard,B\nid,name\n1,Ana\n2,Luis\n3,Eva\n",
    ],
)
def test_a_title_as_wide_as_the_header_stops_the_task(text: str, tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=r"title.*csv\.skip\.lines"):
        read(tmp_path, text, **TOLERANT)


@pytest.mark.parametrize(
    ("text", "rows"),
    [
        ("nhc,\n2,text\n", [{"nhc": "2", "_2": "text"}]),
        ("name,dose\nAna,none\nLuis,5\n", [{"name": "Ana", "dose": "none"}, {"name": "Luis", "dose": "5"}]),
    ],
)
def test_a_header_that_resembles_a_title_is_read_once_the_user_confirms_it(
    text: str, rows: list[Any], tmp_path: Path
) -> None:
    with pytest.raises(ConnectError, match="is the header, set it to 0"):
        read(tmp_path, text)
    assert read(tmp_path, text, **{"csv.skip.lines": 0}) == rows


@pytest.mark.parametrize(
    "text",
    [
        'id,note\n1,"open\n2,x\n3,5"\n',
        'id,note\n1,"\n2,"\n',
        'id;size;ward\r\n1;"small;A\r\n\r\n2;x; B\r\n3;2";C\r\n',
        'name,size,ward\n"Gil, Ana","small,A\nLuis,2","B, north"\n',
        'size,id\n"small,1\n2",2\n',
        'size\n"small\nlarge\n2"\n',
        'id,size,ward\n1,"small,A\n2,x\n3,5",C\n',
        'id,size,ward\n1,"small\n2,5",C\n',
    ],
)
def test_a_stray_quote_that_would_merge_rows_stops_the_task(text: str, tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=r"line 2: .*csv\.ignore\.quotations"):
        read(tmp_path, text)


@pytest.mark.parametrize("note", ["two\nlines", "3 High Street\nLeeds, UK", "a\n\nb\n", "\n"])
def test_a_real_cell_may_span_lines(note: str, tmp_path: Path) -> None:
    assert read(tmp_path, f'id,note\n1,"{note}"\n') == [{"id": "1", "note": note}]
    assert read(tmp_path, f'note,id\n"{note}",1\n') == [{"id": "1", "note": note}]


def test_a_cell_that_spans_lines_may_hold_decimal_commas(tmp_path: Path) -> None:
    [row] = read(tmp_path, 'id,ward,note\n1,B,"weight\n61,5\nstable"\n')
    assert row["note"] == "weight\n61,5\nstable"


@pytest.mark.parametrize(("text", "cell"), [('note\n"a\nb"\n', "a\nb"), ('id,note\n1,"a\n2,b"\n', "a\n2,b")])
def test_a_cell_that_resembles_rows_is_read_once_the_user_confirms_the_quotes(
    text: str, cell: str, tmp_path: Path
) -> None:
    [row] = read(tmp_path, text, **{"csv.ignore.quotations": "false"})
    assert row["note"] == cell


def test_a_row_that_does_not_fit_the_header_names_the_possible_causes(tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=r"line 2: .*csv\.delimiter.*csv\.skip\.lines"):
        read(tmp_path, "id, name\n1;Ana\n")


def test_a_header_that_changes_its_letter_case_stops_the_task_until_it_is_corrected(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("id,name\n1,Ana\n")
    with watching(tmp_path, format="csv") as source:
        assert values(source) == ROWS[:1]
        (tmp_path / "a").unlink()
        (tmp_path / "b").write_text("name,ID\nLuis,2\n")
        for _ in range(2):
            with pytest.raises(ConnectError, match=r"/b: .*letter case"):
                source.read()
            source.restart()

        (tmp_path / "b").write_text("name,id\nLuis,2\n")
        assert values(source) == ROWS[1:]


@pytest.mark.parametrize("header", ["ID,Ward,name,bed", "id,Ward", "id,Ward,bed"])
def test_a_change_of_letter_case_is_noticed_when_the_columns_change_too(header: str, tmp_path: Path) -> None:
    (tmp_path / "a").write_text("id,ward,name\n1,B,Ana\n")
    with watching(tmp_path, format="csv") as source:
        (tmp_path / "b").write_text("id,ward,name,born\n1,B,Ana,1980\n")
        assert len(values(source)) == 2
        (tmp_path / "c").write_text(f"{header}\n{header}\n")
        with pytest.raises(ConnectError, match=r"/c: .*letter case"):
            values(source)


def test_the_offsets_of_a_csv_source_can_be_copied_to_another_connector(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("id,name\n1,Ana\n")
    with watching(tmp_path, format="csv") as source:
        values(source)
        offsets = source.offsets()

    assert len(offsets) == 2, "the file and its header"
    for partition, offset in offsets:
        FolderSource(folder=tmp_path, topic="t", format="csv").check_offset(partition, offset)


@pytest.mark.parametrize(
    "offset",
    [{}, {"names": 1}, {"names": "id"}, {"names": "[1]"}, {"filename": "a", "position": 0, "checksum": 0}],
)
def test_a_malformed_offset_for_the_headers_is_rejected(offset: dict[str, Any], tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match="To forget the headers, delete their offset"):
        FolderSource(folder=tmp_path, topic="t", format="csv").check_offset({"csv": "headers"}, offset)


def test_different_tables_may_spell_a_shared_name_differently(tmp_path: Path) -> None:
    (tmp_path / "b").write_text("ID,bed\n1,7\n")
    assert len(read(tmp_path, "id,name\n1,Ana\n")) == 2


@pytest.mark.parametrize("end", ["\r\n\x1a", "\x1a", "\r\n\x1a\r\n"])
def test_a_final_ctrl_z_is_not_data_in_any_format(end: str, tmp_path: Path) -> None:
    assert read(tmp_path, f"a\r\n\r\nb{end}", "lines") == ["a", "", "b"]
    assert read(tmp_path, f" \r\n1\r\n\r\n2{end}", "json") == [1, 2]
    [message] = read(tmp_path, b"\r\n" + admission().rstrip() + end.encode(), "hl7")
    assert from_json(message).to_bytes().strip() == admission().strip()


@pytest.mark.parametrize("format_", ["lines", "json", "csv"])
def test_a_final_ctrl_z_is_not_an_unfinished_record(format_: str, tmp_path: Path, clock: Any) -> None:
    (tmp_path / "a").write_text("1\n2\n\x1a")
    with watching(tmp_path, format=format_) as source:
        assert values(source)
        clock.now_s += 3_600
        (tmp_path / "b").write_text("1\n3\n")
        assert values(source)


@pytest.mark.parametrize(
    "name", ["~$census.csv", "~WRL0001.tmp", "Thumbs.db", "Desktop.ini", "a.csv:Zone.Identifier"]
)
def test_the_files_of_windows_and_office_are_skipped(name: str, tmp_path: Path) -> None:
    (tmp_path / name).write_text("junk\n")
    (tmp_path / "~census").write_text("2\n")
    assert sorted(read(tmp_path, "1\n", "lines")) == ["1", "2"]


def zipped() -> bytes:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        archive.writestr(zipfile.ZipInfo("[Content_Types].xml"), "1\n2\n")
    return data.getvalue()


@pytest.mark.parametrize("format_", ["lines", "json", "csv", "hl7"])
@pytest.mark.parametrize(
    ("kind", "data"),
    {
        "xlsx": zipped(),
        "Excel": bytes.fromhex("d0cf11e0a1b11ae1"),
        "PDF": b"%PDF-1.7\n1 0 obj\n",
        "bzip2": bz2.compress(b"1\n"),
        "xz": lzma.compress(b"1\n"),
        "Parquet": b"PAR1\x15\x04",
    }.items(),
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_a_binary_file_is_named_for_what_it_is(kind: str, data: bytes, format_: str, tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=f"/a: The file .*{kind}"):
        read(tmp_path, data, format_, **TOLERANT)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize(
    ("text", "formats", "kind"),
    [
        ('<?xml version="1.0"?>\n<a>\n</a>\n', "csv json hl7", "XML"),
        ("<rows>\n<row/>\n</rows>\n", "csv json hl7", "XML"),
        ("\n<!DOCTYPE html><html></html>", "csv json hl7", "HTML"),
        ('[\n  {\n    "id": 1\n  }\n]\n', "csv json hl7", "JSON document"),
        ('[{"id": 1},\r\n{"id": 2}]\r\n', "csv json hl7", "JSON document"),
        ('{"rows": [\n1\n]}\n', "csv json hl7", "JSON document"),
        ('{"id":1}\n{"id":2}\n', "csv hl7", "format=json"),
        ('[{"id":1}]', "csv hl7", "format=json"),
        ("MSH|^~\\&|ADT\rPID|1|2\r", "csv json", "format=hl7"),
        ("FHS|^~\\&\rBHS|^~\\&\r", "csv json", "format=hl7"),
    ],
)
def test_text_in_another_format_is_named_for_what_it_is(
    text: str, formats: str, kind: str, encoding: str, tmp_path: Path
) -> None:
    for format_ in formats.split():
        with pytest.raises(ConnectError, match=f"/a: The file .*{kind}"):
            read(tmp_path, text.encode(encoding), format_, **TOLERANT)
    assert read(tmp_path, text.encode(encoding), "lines") == text.splitlines()


@pytest.mark.parametrize("format_", ["json", "hl7"])
def test_csv_in_a_folder_of_another_format_names_the_format(format_: str, tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match=r"line 1: .*(not JSON|MSH)"):
        read(tmp_path, "id,name\n1,Ana\n", format_)


def test_hl7_in_utf_16_names_the_encoding(tmp_path: Path) -> None:
    with pytest.raises(ConnectError, match="UTF-16"):
        read(tmp_path, admission().decode().encode("utf-16"), "hl7", **TOLERANT)
