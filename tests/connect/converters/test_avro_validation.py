"""The Avro converter validates a value against its Connect schema, and applies that schema's defaults."""

import json
from datetime import UTC, date, datetime
from types import MappingProxyType
from typing import Any
from uuid import uuid4

import pytest

from ottla.client.schemas import Avro, SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.connect import DataError, Schema, Type
from ottla.connect.api.schema import DATE_SCHEMA, decimal_schema
from ottla.connect.converters.registered.avro import AvroConverter

TEXT = Schema(Type.STRING)
SMALL = Schema(Type.INT8)
SEVEN = Schema(Type.INT8, default=7)
REQUIRED = "null value for field that is required and has no default value"


def struct(**fields: Schema) -> Schema:
    return Schema(Type.STRUCT, fields=fields)


def round_trip(schema: Schema | None, value: Any, *, uses_latest: bool = False, url: str = "") -> Any:
    converter = AvroConverter.from_properties(
        {"schema.registry.url": url or f"mock://{uuid4()}", "use.latest.version": str(uses_latest)}
    )
    return converter.deserialize("t", converter.serialize("t", schema, value))[1]


@pytest.mark.parametrize(
    ("schema", "value", "reason"),
    [
        (SMALL, 128, "too large for INT8"),
        (Schema(Type.INT16, optional=True), -(2**15) - 1, "too large for INT16"),
        pytest.param(Schema(Type.FLOAT64), 10**400, "too large for Avro's double", id="huge"),
        (Schema(Type.FLOAT64), "NaN", "Invalid type for FLOAT64: str"),
        (DATE_SCHEMA, 3, "Invalid type for Date: int"),
        (DATE_SCHEMA, datetime(2020, 1, 1, 12, tzinfo=UTC), "should not have any time fields"),
        (decimal_schema(2), b"1", "Invalid type for Decimal: bytes"),
        (TEXT, None, REQUIRED),
        (struct(), None, REQUIRED),
        (struct(), {"bed": 1}, "bed: The schema does not have this field"),
        (Schema(Type.ARRAY, value_schema=TEXT), [None], REQUIRED),
        (Schema(Type.MAP, key_schema=TEXT, value_schema=SMALL), {"a": 128}, "too large for INT8"),
        (Schema(Type.MAP, key_schema=SMALL, value_schema=TEXT), {128: "a"}, "too large for INT8"),
        (Schema(Type.MAP, key_schema=SMALL, value_schema=TEXT), [], "Invalid type for MAP: list"),
    ],
)
def test_an_invalid_value_is_rejected_with_the_unescaped_field_name(
    schema: Schema, value: Any, reason: str
) -> None:
    with pytest.raises(DataError, match=f"^Field año.*{reason}"):
        round_trip(struct(año=schema), {"año": value})


def test_defaults_replace_missing_fields_and_required_nulls_but_not_optional_nulls() -> None:
    optional = SEVEN.as_optional()
    items = Schema(Type.ARRAY, value_schema=SEVEN)
    schema = struct(missing=optional, null=optional, required=SEVEN, items=items)
    written = round_trip(schema, {"null": None, "required": None, "items": [None]})
    assert written == {"missing": 7, "null": None, "required": 7, "items": [7]}


def test_use_latest_version_still_validates_a_value_against_its_own_schema() -> None:
    url = f"mock://{uuid4()}"
    round_trip(struct(bed=Schema(Type.INT64)), {"bed": 128}, url=url)
    with pytest.raises(DataError, match="too large for INT8"):
        round_trip(struct(bed=SMALL), {"bed": 128}, uses_latest=True, url=url)


def test_any_mapping_gets_the_same_defaults_as_a_dict() -> None:
    schema = struct(
        beds=Schema(
            Type.MAP,
            key_schema=DATE_SCHEMA,
            value_schema=TEXT.as_optional(),
            optional=True,
            default={date(2020, 1, 1): "a"},
        )
    )
    assert round_trip(schema, MappingProxyType({})) == round_trip(schema, {}) != {"beds": None}


def write_with_latest(field: dict[str, Any], schema: Schema | None, value: Any) -> Any:
    """Register a record whose only field is `allergies`, and send the value through that schema."""
    url = f"mock://{uuid4()}"
    record = {"type": "record", "name": "Patient", "fields": [{"name": "allergies", **field}]}
    SchemaRegistry(url).register_blocking("t-value", ResolvedSchema("AVRO", json.dumps(record)))
    return round_trip(schema, value, uses_latest=True, url=url)


@pytest.mark.parametrize("schema", [None, struct(allergies=TEXT.as_optional())], ids=["schemaless", "struct"])
@pytest.mark.parametrize(
    "field",
    [
        {"type": "string", "default": "none"},
        {"type": "int", "default": 0},
        {"type": "boolean", "default": False},
        {"type": {"type": "int", "logicalType": "date"}, "default": 0},
        {"type": {"type": "enum", "name": "Allergy", "symbols": ["NONE"]}, "default": "NONE"},
        {"type": {"type": "array", "items": "string"}, "default": []},
        {"type": {"type": "map", "values": "string"}, "default": {}},
        {"type": {"type": "record", "name": "Allergies", "fields": []}, "default": {}},
        {"type": ["string"], "default": "none"},
    ],
    ids=str,
)
def test_use_latest_version_applies_defaults_only_to_missing_fields(
    field: dict[str, Any], schema: Schema | None
) -> None:
    with pytest.raises(DataError, match=r"^Field allergies: .*null"):
        write_with_latest(field, schema, {"allergies": None})

    assert write_with_latest(field, schema, {})["allergies"] is not None


def test_use_latest_version_keeps_null_in_a_nullable_field() -> None:
    field = {"type": ["string", "null"], "default": "none"}
    assert write_with_latest(field, None, {"allergies": None}) == {"allergies": None}


def test_a_struct_default_may_rely_on_its_field_defaults() -> None:
    inner = Schema(Type.STRUCT, fields={"bed": SEVEN}, default={"bed": None})
    assert round_trip(struct(place=inner), {}) == {"place": {"bed": 7}}


def test_one_field_can_use_its_own_default_while_another_uses_the_registered_default() -> None:
    url = f"mock://{uuid4()}"
    round_trip(struct(bed=SEVEN, ward=Schema(Type.STRING, default="north")), {}, url=url)

    written = round_trip(struct(bed=SEVEN, ward=TEXT.as_optional()), {}, uses_latest=True, url=url)

    assert written == {"bed": 7, "ward": "north"}


@pytest.mark.parametrize("branches", [["null", "int"], ["int", "null"]])
def test_an_optional_field_keeps_its_default_in_either_order_of_its_union(branches: list[str]) -> None:
    schema = {"type": "record", "name": "R", "fields": [{"name": "bed", "type": branches, "default": 7}]}
    url = f"mock://{uuid4()}"
    serde = Avro(SchemaRegistry(url), json.dumps(schema), dict)
    serde.register_blocking("t-value")
    converter = AvroConverter.from_properties({"schema.registry.url": url})
    assert converter.deserialize("t", serde.serialize({"bed": 1}))[0].fields["bed"].default == 7
