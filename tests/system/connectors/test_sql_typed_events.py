"""Tests that dates and times keep their types from a `JsonSchema` serde to a new table."""

from dataclasses import dataclass
from datetime import UTC, date, datetime, time
from typing import Any
from uuid import uuid4

import pydantic
import pytest

from ottla.client.schemas import JsonSchema, SchemaRegistry
from tests.support.postgres import Database
from tests.system.connectors.test_sql import sink_of

pytestmark = pytest.mark.needs("postgres")
TAKEN = datetime(2026, 2, 11, 21, 30, 15, 123456, UTC)
VALUES = {
    "taken": TAKEN,
    "planned": TAKEN.replace(tzinfo=None),
    "born": date(1980, 2, 3),
    "dose": time(8, 30),
    "zoned_dose": time(8, 30, tzinfo=UTC),
    "checks": [TAKEN],
    "note": "2026-02-11",
    "signed": None,
}


@dataclass
class Result:
    taken: datetime
    planned: datetime
    born: date
    dose: time
    zoned_dose: time
    checks: list[datetime]
    note: str
    signed: datetime | None


Model = pydantic.create_model(
    "Model", **{name: (type_, ...) for name, type_ in Result.__annotations__.items()}
)


def write(database: Database, event: Any) -> None:
    url = f"mock://{uuid4()}"
    serde = JsonSchema(SchemaRegistry(url), type(event))
    serde.register_blocking("results-value")
    converter = {"value_converter": "JsonSchemaConverter", "value_converter_schema_registry_url": url}
    with sink_of(database, topics="results", auto_create=True, **converter) as sink:
        sink.write(serde.serialize(event))


@pytest.mark.parametrize("class_", [Result, Model])
def test_dates_and_times_get_columns_of_their_type(database: Database, class_: type) -> None:
    write(database, class_(**VALUES))
    assert database.execute(f"select {', '.join(VALUES)} from results") == [tuple(VALUES.values())]
    assert database.execute("select pg_typeof(signed)::text from results") == [("timestamp with time zone",)]


def test_an_existing_text_column_receives_the_same_strings(database: Database) -> None:
    database.execute(f"create table results ({', '.join(f'{name} text' for name in VALUES)})")
    write(database, Result(**VALUES))
    assert database.execute("select taken, born, dose from results") == [
        ("2026-02-11T21:30:15.123456Z", "1980-02-03", "08:30:00")
    ]
