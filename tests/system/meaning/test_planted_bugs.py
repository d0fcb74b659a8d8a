"""Tests that the matrix and the journeys notice if one of the rules is broken."""

import re
from importlib import import_module

import pytest

from tests.system.meaning.journeys import JOURNEYS
from tests.system.meaning.matrix import cells_of, problems_of

pytestmark = pytest.mark.needs("postgres", "mosquitto")


async def _unfilled(_self, _table, message, _xid):
    return message


BUGS = {
    "a text key gets quotes": (
        "connect.converters.plain_converter:key_text",
        lambda _: None,
        "outbox > default > no transformation > key in Streams",
        "arrived as '\"007\"'",
    ),
    "a sink parses a text key": (
        "connect.converters.plain_converter:_may_be_json_key",
        lambda _: True,
        "Streams after generated > default > no transformation > key in SQL",
        "arrived as 12",
    ),
    "a payload is taken for JSON": (
        "connect.tasks.type_writer:BYTES_CLASSES",
        (),
        "MQTT number > default > no transformation > value in MQTT",
        "arrived as b'1E",
    ),
    "an outdated header still applies": (
        "streams.tasks.sinks:without_outdated_types",
        lambda headers, *_: headers,
        "Streams after generated > default > no transformation > key in S3 JSON",
        "arrived as 12",
    ),
    "an upgraded source changes its keys": (
        "connect.tasks.source.plain_topics:PlainTopics.check",
        lambda *_: None,
        "upgrade",
        "one patient has the keys",
    ),
    "a join accepts keys of different forms": (
        "streams.topology.key_forms:KeyForms.check",
        lambda *_: None,
        "joins",
        "0 of 10 joined",
    ),
    "a sink decodes a key that it doesn't use": (
        "connect.tasks.pipeline:_is_key_used",
        lambda *_: True,
        "producer with key=int > default > no transformation > value in SQL",
        "stopped with .*The key is not text",
    ),
    "a sink drops a schema without applying it": (
        "connect.connectors.http.sink:plain_value",
        lambda _, value: value,
        "captured row > Avro > no transformation > value in HTTP",
        "born .* arrived as 3789",
    ),
    "a transformation ignores a field's type": (
        "connect.transforms.shared.typed_field:TypedField.as_temporal",
        lambda field: field.value,
        "captured row > default > TimestampConverter$Value due in the source > value in consumer",
        "due was '08:30', and arrived as '05:00'",
    ),
    "capture uses the time of writing": (
        "connect.connectors.postgres.inventory.progress:CaptureProgress.next_timestamp_ms",
        lambda _self, _committed_us, now_ms: now_ms,
        "outbox > default > no transformation > value in consumer",
        "the timestamp is .* off",
    ),
    "polled rows go to any partition": (
        "connect.connectors.sql.source.table_reader:TableReader._identity",
        lambda *_: None,
        "polled copy",
        "rows are stale",
    ),
    "an archive loses a key": (
        "connect.connectors.object_storage.sink:check_key_in_value",
        lambda *_: None,
        "MQTT digits > default > no transformation > key in S3",
        "the key was True",
    ),
    "an update has a placeholder": (
        "connect.connectors.postgres.large_values:LargeValues.fill",
        _unfilled,
        "captured update > default > no transformation > value in consumer",
        "__debezium_unavailable_value",
    ),
}
"""For each bug: what to replace and with what, the cell or journey that must fail, and how."""


def judge(world, name):
    if name in JOURNEYS:
        return JOURNEYS[name](world)
    writer, converter, *_ = name.split(" > ")
    (cell,) = (cell for cell in cells_of(world, writer, converter) if str(cell) == name)
    return problems_of(world, cell)


@pytest.fixture
def world_without_records(world):
    """A planted bug must reach the sources, and must not leave its records to later tests."""
    with world.forgetting_records():
        yield world


@pytest.mark.parametrize("bug", BUGS)
def test_a_planted_bug_is_found(world_without_records, monkeypatch, bug):
    target, replacement, where, expected = BUGS[bug]
    module, _, path = target.partition(":")
    import_module(f"ottla.{module}")
    monkeypatch.setattr(f"ottla.{module}.{path}", replacement)
    assert re.search(expected, "\n".join(judge(world_without_records, where)))
