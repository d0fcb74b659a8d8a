"""The Avro converter validates a value against its Connect schema, and applies that schema's defaults."""

from datetime import UTC, date, datetime
from types import MappingProxyType
from typing import Any
from uuid import uuid4

import pytest

from ottla.connect import DataError, Schema, Type
from ottla.connect.api.schema import DATE_SCHEMA, decimal_schema
from ottla.connect.converters.registered.avro import AvroConverter

TEXT = Schema(Type.STRING)
SMALL = Schema(Type.INT8)
SEVEN = Schema(Type.INT8, default=7)
REQUIRED = "null value for field that is required and has no default value"


def struct(**fields: Schema) -> Schema:
    return Schema(Type.STRUCT, fields=fields)


def round_trip(schema: Schema, value: Any, *, uses_latest: bool = False, url: str = "") -> Any:
    converter = AvroConverter.configured(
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


def test_with_the_latest_version_a_value_must_also_fit_its_own_schema() -> None:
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
