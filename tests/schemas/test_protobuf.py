"""Tests for compiling, printing and comparing Protobuf files. Each compilation starts a process."""

import pytest

from ottla.client.schemas.as_json import read_message, to_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.schemas.conflicts import Budget
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import compare, parse
from tests.schemas.comparing import broken

pytestmark = pytest.mark.integration
PROTO3 = """syntax = "proto3"; package a.b;
import "google/type/date.proto"; import "confluent/meta.proto"; import public "x/u.proto";
option java_package = "é\\"";
message V {
  int32 a_b = 1 [(confluent.field_meta) = {doc: "x"}, json_name = "c"];
  map<string, V> m = 2; optional string s = 3;
  oneof o { google.type.Date d = 4; U u = 5; }
  enum E { A = 0; reserved 3 to 5; } reserved 9, 11 to max; reserved "z"; message I {}
}
service S { rpc Call(V) returns (stream V); }"""
PROTO2 = """syntax = "proto2"; message V { required string a = 1 [default = "\\n"];
optional bytes b = 2 [default = "\\377"];
optional group G = 3 { repeated int32 c = 4 [packed = true]; } extensions 100 to 200; }
extend V { optional int32 e = 100; }"""
EDITION = 'edition = "2023"; message V { int32 a = 1 [features.field_presence = IMPLICIT]; reserved z; }'


@pytest.mark.parametrize("text", [PROTO3, PROTO2, EDITION])
def test_a_descriptor_is_stored_as_equivalent_text(text: str) -> None:
    imported = [("x/u.proto", 'syntax = "proto3"; package a.b; message U {}')]
    original = parse("PROTOBUF", text, imported)
    again = parse("PROTOBUF", original.model.serialized, imported)
    assert "message V {" in again.text
    assert again.identity == original.identity


@pytest.mark.parametrize(
    ("reader", "writer", "expected"),
    [
        ("int64 b = 1; bytes c = 2; int32 d = 3;", "int32 a = 1; string c = 2; bool e = 4;", ""),
        (
            "int32 a = 1; string b = 2;",
            "int64 a = 1; repeated string b = 2;",
            "V.a FIELD_KIND_CHANGED, V.b FIELD_LABEL_CHANGED",
        ),
        ("int32 a = 2;", "int32 a = 1; message I {}", "V.a FIELD_NUMBER_CHANGED, V.I MESSAGE_REMOVED"),
        (
            "oneof o { int32 a = 1; int32 b = 2; }",
            "int32 a = 1; oneof p { int32 b = 2; int32 c = 3; }",
            "V.o MULTIPLE_FIELDS_MOVED_TO_ONEOF, V.c ONEOF_FIELD_REMOVED",
        ),
    ],
)
def test_a_conflict_reports_the_field_and_the_rule(reader: str, writer: str, expected: str) -> None:
    ours, theirs = (f'syntax = "proto3"; message V {{ {each} }}' for each in (reader, writer))
    assert broken("PROTOBUF", ours, theirs) == expected


@pytest.mark.parametrize(
    ("text", "name", "reason"),
    [
        ("message V { optional Bed a = 1; }", "a.proto", '^Invalid schema: line 1: "Bed" is not defined'),
        ('import "../../etc/passwd";', "a.proto", "not found"),
        ("message V {}", "../a.proto", "is not a path"),
        ("message V {" * 20_000, "a.proto", "recursion limit"),
    ],
    ids=["undefined", "import", "reference", "nested"],
)
def test_an_invalid_file_is_rejected_with_a_reason(text: str, name: str, reason: str) -> None:
    with pytest.raises(InvalidSchema, match=reason):
        parse("PROTOBUF", text, [(name, "")])


def test_an_enum_value_must_keep_its_number() -> None:
    ours, theirs = (
        f'syntax = "proto3"; enum E {{ U = 0; {each} }} message V {{ E e = 1; }}'
        for each in ("B = 1; A = 2; D = 3;", "A = 1; B = 2; C = 3;")
    )
    assert broken("PROTOBUF", ours, theirs) == "E.A ENUM_NUMBER_CHANGED, E.B ENUM_NUMBER_CHANGED"


WITH_MAP = """syntax = "proto3"; package p; message V {
  oneof o { int32 x = 2; } map<string, int32> beds = 1; optional int32 y = 3; int32 z = 4; reserved 9, 7;
  message A { string name = 1; } message B { int32 pulse = 1; }
}"""
AS_JAVA_WRITES_IT = """syntax = "proto3"; package p; message V {
  reserved 7; reserved 9; repeated .p.V.BedsEntry beds = 1; int32 z = 4 [json_name = "z"];
  oneof _y { int32 y = 3; } oneof o { int32 x = 2; }
  message A { string name = 1; } message B { int32 pulse = 1; }
  message BedsEntry { option map_entry = true; string key = 1; int32 value = 2; }
}"""


def test_a_schema_formatted_by_java_has_the_same_identity() -> None:
    assert parse("PROTOBUF", AS_JAVA_WRITES_IT).identity == parse("PROTOBUF", WITH_MAP).identity


def test_a_nested_message_with_the_map_entry_option_is_a_map() -> None:
    schema = ResolvedSchema("PROTOBUF", AS_JAVA_WRITES_IT)
    assert to_json(schema, b"\0\n\5\n\1a\x10\7") == '{"beds":{"a":7}}'


@pytest.mark.parametrize(
    ("index", "data", "name"), [(0, b"", "A"), (1, b"\n\1a", "A"), (1, b"\x08\7", "B"), (2, b"", "B")]
)
def test_a_nested_message_is_found_whether_or_not_its_writer_counts_maps(
    index: int, data: bytes, name: str
) -> None:
    message = read_message(ResolvedSchema("PROTOBUF", WITH_MAP), bytes([4, 0, 2 * index]) + data)
    assert message.DESCRIPTOR.name == name


def test_a_record_that_fits_two_nested_messages_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"p\.V\.A or p\.V\.B"):
        read_message(ResolvedSchema("PROTOBUF", WITH_MAP), bytes([4, 0, 2]))


@pytest.mark.parametrize(
    ("fields", "paths"), [("string n = 1;", ["Bed.n"]), ("int32 n = 1; string room = 2;", [])]
)
def test_files_that_only_export_another_file_are_compared_by_its_messages(
    fields: str, paths: list[str]
) -> None:
    wrapper = 'syntax = "proto3"; import public "bed.proto";'
    reader, writer = (
        parse("PROTOBUF", wrapper, [("bed.proto", f'syntax = "proto3"; message Bed {{ {each} }}')])
        for each in (fields, "int32 n = 1;")
    )
    assert [each.path for each in compare(reader, writer, Budget(), is_lenient=False)] == paths
