"""Tests that `read_topic` returns a topic's committed records as rows and then stops."""

import json
from dataclasses import make_dataclass
from datetime import UTC, date, datetime, timedelta
from typing import Any
from uuid import uuid4

import msgspec
import pydantic
import pytest

from ottla.client import RegistryError, Topic, UndecodableRecord, UnknownTopicOrPartition
from ottla.client.blocking import Admin, Producer, read_topic
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import id_prefix
from tests.client.logical_types import LOGICAL_TYPES, encoded

REGISTRY = SchemaRegistry("mock://rows")
NOON = datetime.now(UTC).replace(microsecond=0) - timedelta(hours=1)
PROTOBUF = """
syntax = "proto3";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
import "google/type/date.proto";
message Visit {
  enum Kind { PLANNED = 0; URGENT = 1; }
  int64 number = 1; Kind kind = 2; google.protobuf.Timestamp at = 3; google.type.Date born = 4;
  google.protobuf.Int32Value bed = 5; optional string note = 6; repeated int32 pulses = 7;
  map<string, Kind> earlier = 8;
}
"""


def written(bootstrap: str, *values: bytes | None) -> str:
    """Return a new topic whose two partitions get these values in turns, one second apart from `NOON` on."""
    name = f"rows-{uuid4().hex}"
    with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
        admin.create_topic(name, 2)
        for index, value in enumerate(values):
            time_ms = 1000 * (int(NOON.timestamp()) + index)
            producer.send(name, value, key="ana", partition=index % 2, timestamp_ms=time_ms)
    return name


def rows(bootstrap: str, topic: Any, **arguments: Any) -> list[dict[str, Any]]:
    return sorted(
        read_topic(topic, bootstrap_servers=bootstrap, **arguments), key=lambda row: row["_timestamp"]
    )


def fields(row: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in row.items() if not name.startswith("_")}


def prefix(schema: ResolvedSchema) -> bytes:
    return id_prefix(REGISTRY.register_blocking(uuid4().hex, schema).number)


def test_a_row_contains_the_value_fields_and_the_record_position(bootstrap: str) -> None:
    assert rows(bootstrap, written(bootstrap, b'{"pulse": 72}')) == [
        {"pulse": 72, "_key": "ana", "_timestamp": NOON, "_partition": 0, "_offset": 0}
    ]


def test_scalar_values_produce_a_single_column(bootstrap: str) -> None:
    values = b"{text", b"[1]", b"\xff", bytes(8), None
    expected = [{"value": "{text"}, {"value": [1]}, {"value": b"\xff"}, {"value": bytes(8)}, {}]
    assert list(map(fields, rows(bootstrap, written(bootstrap, *values)))) == expected


@pytest.mark.parametrize(
    ("start", "values"),
    [
        ({"since": NOON + timedelta(seconds=3)}, ["3", "4"]),
        ({"since": timedelta(minutes=1)}, []),
        ({"offset": 2}, ["4"]),
        ({"offset": 99}, []),
    ],
)
def test_rows_can_start_at_a_timestamp_or_an_offset(bootstrap: str, start: Any, values: list[str]) -> None:
    topic = written(bootstrap, *(b"%d" % number for number in range(5)))
    assert [row["value"] for row in rows(bootstrap, topic, **start)] == values


def test_reading_stops_despite_aborted_or_newly_arriving_records(bootstrap: str) -> None:
    topic = written(bootstrap, b"first")
    with Producer(bootstrap_servers=bootstrap, transactional_id=topic) as producer:
        producer.begin_transaction()
        producer.send(topic, b"aborted", partition=0)
        producer.abort_transaction()
        found = []
        for row in read_topic(topic, bootstrap_servers=bootstrap):
            found.append(row["value"])
            with producer.transaction():
                producer.send(topic, b"later", partition=0)
    assert found == ["first"]


def test_each_record_is_decoded_with_the_logical_types_of_its_own_schema(bootstrap: str) -> None:
    values = [
        prefix(
            ResolvedSchema(
                "AVRO", json.dumps({"type": "record", "name": "V", "fields": [{"name": "a", "type": type_}]})
            )
        )
        + encoded(type_, datum)
        for type_, datum, _, _ in LOGICAL_TYPES
    ]
    found = rows(bootstrap, written(bootstrap, *values), registry=REGISTRY)
    assert [row["a"] for row in found] == [object_ for _, _, object_, _ in LOGICAL_TYPES]


@pytest.mark.integration
def test_protobuf_fields_are_converted_to_python_types(bootstrap: str) -> None:
    schema = ResolvedSchema("PROTOBUF", PROTOBUF)
    given = {"number": 5, "bed": 7, "pulses": [72], "earlier": {"may": "URGENT"}}
    times = {"at": NOON.isoformat(), "born": {"year": 1990, "month": 5, "day": 4}}
    topic = written(bootstrap, prefix(schema) + from_json(schema, json.dumps(given | times).encode()))
    [row] = rows(bootstrap, topic, registry=REGISTRY)
    assert fields(row) == given | {"kind": "PLANNED", "note": None, "at": NOON, "born": date(1990, 5, 4)}


def test_a_typed_topic_decodes_with_its_own_types(bootstrap: str) -> None:
    topic = Topic(written(bootstrap, (2**40).to_bytes(8)), key=str, value=int)
    assert [row["value"] for row in rows(bootstrap, topic)] == [2**40]


@pytest.mark.parametrize(
    "class_",
    [
        make_dataclass("Dataclass", [("born", date)]),
        msgspec.defstruct("Struct", [("born", date)]),
        pydantic.create_model("Model", born=(date, ...)),
    ],
)
def test_each_field_of_a_typed_value_is_a_column(ottla_servers: str, class_: type[Any]) -> None:
    topic = Topic(written(ottla_servers, b'{"born": "1990-05-04"}'), key=str, value=class_)
    assert list(map(fields, rows(ottla_servers, topic))) == [{"born": date(1990, 5, 4)}]


@pytest.mark.parametrize(
    ("registry", "error"), [(None, UndecodableRecord), ("http://127.0.0.1:1", RegistryError)]
)
def test_a_record_with_a_schema_needs_its_registry(
    bootstrap: str, registry: Any, error: type[Exception]
) -> None:
    with pytest.raises(error, match="registry"):
        rows(bootstrap, written(bootstrap, id_prefix(7) + b"\2"), registry=registry)


def test_the_error_for_a_missing_topic_includes_its_name(bootstrap: str) -> None:
    topic = uuid4().hex
    with pytest.raises(UnknownTopicOrPartition, match=topic):
        read_topic(topic, bootstrap_servers=bootstrap)
