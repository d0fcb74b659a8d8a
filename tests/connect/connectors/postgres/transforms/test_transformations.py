import json
from decimal import Decimal
from typing import Any

import pytest

from ottla.connect import ConnectError, DataError, Record, Source, SourceRecord
from ottla.connect.connectors.postgres.transforms.event_router import EventRouter
from ottla.connect.connectors.postgres.transforms.new_record_state import ExtractNewRecordState
from ottla.connect.converters.json.converter import JsonConverter
from ottla.testing import SourceDriver

OUTBOX = {"id": 1, "aggregatetype": "stay", "aggregateid": "7", "payload": "{}", "at": "1970-01-01T00:00:01Z"}


def event(op: str, before: Any = None, after: Any = None) -> Record:
    return Record(topic="t", value={"op": op, "before": before, "after": after, "source": {"table": "beds"}})


@pytest.mark.parametrize(
    ("keys", "values"),
    [
        ({}, [None]),
        ({"delete.tombstone.handling.mode": "drop"}, []),
        (
            {"delete.tombstone.handling.mode": "rewrite-with-tombstone"},
            [{"id": 1, "__deleted": "true"}, None],
        ),
        ({"delete.tombstone.handling.mode": "rewrite"}, [{"id": 1, "__deleted": "true"}]),
    ],
)
def test_the_mode_decides_how_deletes_are_handled(keys: dict[str, str], values: list[object]) -> None:
    records = map(
        ExtractNewRecordState.from_properties(keys).apply,
        [event("d", {"id": 1}), Record(topic="t", value=None)],
    )
    assert [each.value for each in records if each is not None] == values


def test_a_row_can_include_event_fields_and_choose_its_topic() -> None:
    extract = ExtractNewRecordState.from_properties({"add.fields": "op,table:of", "route.by.field": "ward"})
    assert extract.apply(event("c", after={"ward": "a"})) == Record(
        topic="a", value={"ward": "a", "__op": "c", "__of": "beds"}
    )


def test_other_records_pass_through_unchanged() -> None:
    heartbeat = Record(topic="t", value={"ts_ms": 1})
    assert ExtractNewRecordState().apply(heartbeat) is EventRouter().apply(heartbeat) is heartbeat


@pytest.mark.parametrize(
    ("payload", "value"), [('[1, "a"]', [1, "a"]), ("{", "{"), ('{"a": null}', {"a": None})]
)
def test_a_json_payload_is_expanded_without_data_loss(payload: str, value: object) -> None:
    router = EventRouter(table_expand_json_payload=True, table_field_event_timestamp="at")
    routed = router.apply(event("c", after=OUTBOX | {"payload": payload}))
    assert routed is not None
    assert (routed.topic, routed.key, routed.value, routed.timestamp_ms) == (
        "outbox.event.stay",
        "7",
        value,
        1000,
    )


def test_a_polled_outbox_row_is_routed_like_a_captured_one() -> None:
    assert EventRouter().apply(Record(topic="t", value=OUTBOX)) == EventRouter().apply(
        event("c", after=OUTBOX)
    )


def test_a_row_from_another_table_is_an_invalid_record() -> None:
    with pytest.raises(DataError, match="aggregatetype"):
        EventRouter().apply(event("c", after={"id": 1}))


def test_an_outbox_update_can_fail_the_task() -> None:
    assert EventRouter().apply(event("u", after=OUTBOX)) is None
    with pytest.raises(ConnectError, match="updated"):
        EventRouter(table_op_invalid_behavior="fatal").apply(event("u", after=OUTBOX))


def test_a_tombstone_carries_the_delete_operation_header() -> None:
    extract = ExtractNewRecordState.from_properties(
        {"add.headers": "op,table", "delete.tombstone.handling.mode": "rewrite-with-tombstone"}
    )
    tombstone = extract.apply(Record(topic="t", value=None))
    assert tombstone is not None
    assert [each[:2] for each in tombstone.headers] == [("__op", "d")]


def test_an_invalid_timestamp_makes_the_record_invalid() -> None:
    with pytest.raises(DataError, match="column at"):
        EventRouter(table_field_event_timestamp="at").apply(event("c", after=OUTBOX | {"at": "soon"}))


@pytest.mark.parametrize(
    "number", ["0.1", "12345678901234567.89", "1e999", "1e-999", "[9007199254740993, 0.5]", "[0.5, 1e999]"]
)
def test_an_expanded_payload_preserves_numbers_exactly(number: str) -> None:
    payload = f'{{"n": {number}}}'
    routed = EventRouter(table_expand_json_payload=True).apply(
        event("c", after=OUTBOX | {"payload": payload})
    )
    assert routed is not None
    data = JsonConverter.from_properties({"schemas.enable": "false"}).serialize(
        "t", routed.value_schema, routed.value
    )
    assert json.loads(data or b"", parse_float=Decimal) == json.loads(payload, parse_float=Decimal)


class Outbox(Source):
    def poll(self) -> list[SourceRecord]:
        row = OUTBOX | {"aggregatetype": "Jane Doe"}
        return [SourceRecord(topic="t", value=event("c", after=row).value)]


@pytest.mark.parametrize("kind", [EventRouter, ExtractNewRecordState])
def test_an_invalid_topic_name_is_not_quoted_in_the_error(kind: type[EventRouter]) -> None:
    keys = {
        "transforms": "t",
        "transforms.t.type": kind.class_name,
        "transforms.t.route.by.field": "aggregatetype",
    }
    with (
        SourceDriver(Outbox, keys) as source,
        pytest.raises(ConnectError, match=r"^(?!.*Jane).*invalid topic name"),
    ):
        source.read(1)


@pytest.mark.parametrize("payload", ["null", "NaN", "1e3", "true", '"a"', '{"n": Infinity}'])
def test_a_payload_that_is_not_an_object_or_array_stays_a_string(payload: str) -> None:
    routed = EventRouter(table_expand_json_payload=True).apply(
        event("c", after=OUTBOX | {"payload": payload})
    )
    assert routed is not None
    assert routed.value == payload


@pytest.mark.parametrize(
    ("keys", "column"),
    [
        ({"add.fields": "table", "add.fields.prefix": ""}, "table"),
        ({"delete.tombstone.handling.mode": "rewrite"}, "__deleted"),
    ],
)
def test_an_added_field_never_replaces_a_column(keys: dict[str, str], column: str) -> None:
    with pytest.raises(DataError, match=f"already has a field named {column}"):
        ExtractNewRecordState.from_properties(keys).apply(event("c", after={column: 7}))


@pytest.mark.parametrize("partition", ["Jane", 1.5, True, -1])
def test_a_non_numeric_partition_makes_the_record_invalid(partition: object) -> None:
    router = EventRouter(table_fields_additional_placement=["part:partition"])
    with pytest.raises(DataError, match="column part "):
        router.apply(event("c", after=OUTBOX | {"part": partition}))


@pytest.mark.parametrize(("value", "partition"), [(2, 2), ("2", 2), (None, None)])
def test_a_column_chooses_the_partition(value: object, partition: int | None) -> None:
    router = EventRouter(table_fields_additional_placement=["part:partition"])
    routed = router.apply(event("c", after=OUTBOX | {"part": value}))
    assert routed is not None
    assert routed.partition == partition
