"""Tests for converters and transformation chains."""

from datetime import date
from decimal import Decimal

import pytest

from ottla.client import ConsumerRecord
from ottla.connect import ConfigException, Header, Schema, SourceRecord, Type
from ottla.connect.api.schema import DATE_SCHEMA, decimal_schema
from ottla.connect.tasks.pipeline import Pipeline, StageError
from tests.connect.tasks.running import Lines, configured, worker_config


def pipeline(keys: dict[str, str], worker: dict[str, str] | None = None) -> Pipeline:
    return Pipeline(configured(Lines(), keys), worker_config(keys=worker))


def value_of(chain: Pipeline, value: str) -> bytes | None:
    encoded = chain.encode(SourceRecord(topic="t", value=value))
    return None if encoded is None else encoded[2]


def test_a_converter_takes_its_settings_from_the_config_that_names_its_class() -> None:
    worker, own = {"value.converter.suffix": "w"}, {"value.converter.suffix": "c"}
    assert value_of(pipeline(own, worker), "a") == b"aw"
    assert value_of(pipeline({**own, "value.converter": "task_plugins.Text"}, worker), "a") == b"ac"


def test_a_record_keeps_all_its_fields_on_a_round_trip_through_kafka() -> None:
    chain, headers = pipeline({}), (Header("h", "1"), Header("h", None))
    encoded = chain.encode(
        SourceRecord(topic="t", value="v", key="k", partition=2, timestamp_ms=5, headers=headers)
    )
    assert encoded == ("t", b"k", b"v", [("h", b"1"), ("h", None)], 2, 5)
    record = chain.decode(ConsumerRecord("t", 2, 9, 5, b"k", b"v", (("h", b"1"), ("h", None))))
    assert record is not None
    assert (record.key, record.value, record.headers, record.offset, record.timestamp_ms) == (
        "k",
        "v",
        headers,
        9,
        5,
    )


@pytest.mark.parametrize(("negate", "expected"), [("false", [b"A", None]), ("true", [None, b"B"])])
def test_transformations_apply_in_order_and_only_where_their_predicate_matches(
    negate: str, expected: list[object]
) -> None:
    chain = pipeline(
        {
            "transforms": "up,out",
            "transforms.up.type": "task_plugins.upper",
            "transforms.out.type": "task_plugins.drop",
            "transforms.out.predicate": "b",
            "transforms.out.negate": negate,
            "predicates": "b",
            "predicates.b.type": "task_plugins.Begins",
            "predicates.b.text": "B",
        }
    )
    assert [value_of(chain, each) for each in "ab"] == expected


@pytest.mark.parametrize(
    ("function", "is_invalid_record"),
    [("upper", True), ("unwrap", False), ("offline", False), ("leave", False)],
)
def test_only_errors_that_a_record_can_cause_mark_it_invalid(
    function: str, *, is_invalid_record: bool
) -> None:
    chain = pipeline({"transforms": "x", "transforms.x.type": f"task_plugins.{function}"})
    with pytest.raises(StageError, match=r"TRANSFORMATION \(transforms.x\)") as caught:
        chain.encode(SourceRecord(topic="t", value=["private"]))
    assert (caught.value.is_invalid_record, "private" in str(caught.value)) == (is_invalid_record, False)


@pytest.mark.parametrize(
    ("keys", "text"),
    [
        ({"transforms": "x"}, '"transforms.x.type"'),
        ({"transforms": "x,x"}, "Duplicate alias"),
        ({"transforms": "x", "transforms.x.type": "os.system"}, "could not be found"),
        ({"transforms": "x", "transforms.x.type": "task_plugins.Away"}, 'transforms.x: Missing .* "times"'),
        (
            {"transforms": "x", "transforms.x.type": "task_plugins.drop", "transforms.x.predicate": "p"},
            "predicates",
        ),
        (
            {"transforms": "x", "transforms.x.type": "task_plugins.drop", "transforms.x.negate": "true"},
            "negated",
        ),
        ({"key.converter": "task_plugins.drop"}, "key.converter"),
    ],
)
def test_an_invalid_setting_is_reported(keys: dict[str, str], text: str) -> None:
    with pytest.raises(ConfigException, match=text):
        pipeline(keys)


@pytest.mark.parametrize("headers", [(("h", "1"),), {"h": "1"}, Header("h", "1")])
@pytest.mark.parametrize(
    "keys", [{}, {"transforms": "a", "transforms.a.type": "DropHeaders", "transforms.a.headers": "b"}]
)
def test_headers_of_the_wrong_type_are_a_plugin_bug_rather_than_an_invalid_record(
    headers: object, keys: dict[str, str]
) -> None:
    with pytest.raises(StageError, match="must be a tuple of Header") as raised:
        pipeline(keys).encode(SourceRecord(topic="t", value="v").replace(headers=headers))
    assert not raised.value.is_invalid_record


def type_headers_of(key_schema: Schema | None, key: object, **fields: tuple[Schema, object]) -> object:
    """Return the headers that a source adds to a row that it writes as schemaless JSON."""
    json = {"converter": "JsonConverter", "converter.schemas.enable": "false"}
    chain = pipeline({f"{part}.{name}": value for part in ("key", "value") for name, value in json.items()})
    record = SourceRecord(
        topic="t",
        key=key,
        key_schema=key_schema,
        value={name: value for name, (_, value) in fields.items()},
        value_schema=Schema(Type.STRUCT, fields={name: schema for name, (schema, _) in fields.items()}),
    )
    encoded = chain.encode(record)
    assert encoded is not None
    return dict(encoded[3])


def test_schemaless_json_gets_headers_that_list_only_the_logical_types() -> None:
    born = date(1980, 2, 3)
    assert type_headers_of(
        DATE_SCHEMA,
        born,
        weight=(Schema(Type.STRING), "61.55"),
        bed=(Schema(Type.INT32), 7),
        price=(decimal_schema(2), Decimal("1.50")),
        visits=(Schema(Type.ARRAY, value_schema=DATE_SCHEMA), [born]),
    ) == {"__ottla.key.types": b"=date", "__ottla.value.types": b"price=decimal:2&visits=date[]"}


def test_a_record_without_logical_types_gets_no_type_headers() -> None:
    assert type_headers_of(Schema(Type.INT32), 7, weight=(Schema(Type.STRING), "61.55")) == {}
