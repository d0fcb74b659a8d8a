"""A Protobuf record is only read as the message that it was written as."""

from typing import Any

import pytest
from google.protobuf.message_factory import GetMessageClass

from ottla.client.schemas import OneOf, Protobuf, SchemaRegistry
from ottla.client.schemas.as_json import to_json
from ottla.client.schemas.schema import ResolvedSchema, parsed

FILE = """syntax = "proto3";
package ward;
message Bed { int32 number = 1; }
message Stay {
  map<string, int32> fees = 1;
  message Moved { int32 bed = 1; }
  message Left { int32 day = 1; }
}"""
REGISTRY = SchemaRegistry("mock://protobuf-types")


def class_of(name: str, text: str = FILE) -> Any:
    return GetMessageClass(
        parsed(ResolvedSchema("PROTOBUF", text)).model.descriptor.pool.FindMessageTypeByName(name)
    )


def serde_of(name: str) -> Protobuf[Any]:
    serde = Protobuf(REGISTRY, class_of(name), subject_strategy="record")
    serde.register_blocking("stays-value")
    return serde


def test_another_message_type_from_the_same_file_is_rejected() -> None:
    data = serde_of("ward.Stay.Moved").serialize(class_of("ward.Stay.Moved")(bed=7))
    with pytest.raises(ValueError, match="it is not a `Bed`"):
        serde_of("ward.Bed").deserialize(data)


def test_a_message_with_the_same_name_from_another_file_is_accepted() -> None:
    data = serde_of("ward.Bed").serialize(class_of("ward.Bed")(number=7))
    text = 'syntax = "proto3"; package copy; message Fee { int32 cents = 1; } message Bed { int32 n = 1; }'
    assert Protobuf(REGISTRY, class_of("copy.Bed", text)).deserialize(data).n == 7
    with pytest.raises(ValueError, match="it is not a `Fee`"):
        Protobuf(REGISTRY, class_of("copy.Fee", text)).deserialize(data)


def test_message_indexes_that_include_map_entry_types_can_be_decoded() -> None:
    left = serde_of("ward.Stay.Left")
    of_confluent_kafka = left.serialize(class_of("ward.Stay.Left")())[:5] + b"\4\2\4" + b"\x08\7"
    assert left.deserialize(of_confluent_kafka).day == 7
    assert OneOf[Any](serde_of("ward.Bed"), left).deserialize(of_confluent_kafka).day == 7


def test_messages_that_clients_index_differently_cannot_share_a_topic() -> None:
    with pytest.raises(ValueError, match="before any map fields"):
        OneOf(serde_of("ward.Stay.Moved"), serde_of("ward.Stay.Left"))


@pytest.mark.parametrize(
    ("own", "shown"), [("", '{"number":7}'), ("message Own { int32 n = 1; }", '{"n":7}')]
)
def test_indexes_refer_to_the_imported_file_only_if_a_schema_just_exports_it(own: str, shown: str) -> None:
    text = f'syntax = "proto3"; import public "ward.proto"; {own}'
    schema = ResolvedSchema("PROTOBUF", text, (("ward.proto", ResolvedSchema("PROTOBUF", FILE)),))
    assert to_json(schema, b"\0\x08\7") == shown
