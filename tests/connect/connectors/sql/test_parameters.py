from decimal import Decimal
from typing import get_args

import pytest
import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from ottla.connect import DataError
from ottla.connect.connectors.sql.column_kinds import Kind
from ottla.connect.connectors.sql.parameters import ACCEPTED, Binding
from ottla.connect.values.time_zones import LocalZone

IN_UTC = LocalZone("db.timezone", "UTC")


def parameter(sql_type: object, logical: str | None, value: object) -> object:
    binding = Binding(
        column="seen",
        sql_type=sql_type,
        logical_type=logical,
        is_event=False,
        dialect="postgresql",
        zone=IN_UTC,
    )
    return binding.parameter(value)


def test_the_accepted_types_table_covers_every_column_kind() -> None:
    assert ACCEPTED.keys() == set(get_args(Kind))


@pytest.mark.parametrize("column", [sa.Integer(), sa.Float(), sa.Numeric()])
@pytest.mark.parametrize("text", ["1_0", "\u0661\u0660", "1e999999999"])
def test_a_string_that_only_python_parses_as_a_number_is_rejected(column: object, text: str) -> None:
    with pytest.raises(DataError):
        parameter(column, None, text)


def test_a_time_with_an_offset_is_converted_to_the_database_time_zone() -> None:
    assert parameter(sa.Time(), None, "10:00:00+02:00") == "08:00:00"


@pytest.mark.parametrize(
    ("column", "logical", "value", "remedy"),
    [
        (sa.DateTime(), None, 1_772_323_200, "TimestampConverter"),
        (sa.Date(), "int32", 20_513, "TimestampConverter"),
        (sa.Date(), "timestamp-ms", 1, "timestamp column"),
        (sa.DateTime(), "time-ms", 1, "Change the type"),
        (sa.DateTime(), "timestamp-weeks", 1, "number's unit"),
        (postgresql.TIMESTAMP(precision=3), "timestamp-us", 1, "more digits"),
        (sa.Numeric(5, 1), "decimal:2", Decimal("1.25"), "more digits"),
        (sa.REAL(), "float64", 0.123456789012, "more digits"),
        (sa.Double(), "int64", 2**53 + 1, "more digits"),
        (sa.LargeBinary(), "string", "00ff", "Send bytes"),
        (sa.Text(), "bytes", b"hi", "Change the type"),
        (postgresql.BIT(varying=True), "bits", b"\1", "fixed number"),
    ],
)
def test_a_lossy_value_is_rejected_with_its_column_name_and_a_fix(
    column: object, logical: str | None, value: object, remedy: str
) -> None:
    with pytest.raises(DataError, match=f"column seen .*{remedy}"):
        parameter(column, logical, value)
