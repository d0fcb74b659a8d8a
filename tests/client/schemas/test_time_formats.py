"""Tests for the marks on the times in a generated JSON Schema."""

import asyncio
import json
from dataclasses import dataclass
from datetime import UTC, datetime, time
from typing import Annotated, Any
from uuid import uuid4

import msgspec
import pytest

from ottla.client.schemas import JsonSchema, RegistryError, SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema


@dataclass
class Result:
    taken: datetime


class Stay(msgspec.Struct, rename="camel"):
    left_at: Annotated[datetime, msgspec.Meta(description="The discharge")] | None
    doses: dict[str, list[time]]
    result: Result
    earlier: "Stay | None"
    anything: list[Any]


RESULT = Result(datetime(2026, 2, 11, tzinfo=UTC))
UNMARKED = (
    '{"$schema":"https://json-schema.org/draft/2020-12/schema","$ref":"#/$defs/Result","$defs":{"Result":'
    '{"title":"Result","type":"object","properties":{"taken":{"type":"string"}},"required":["taken"],'
    '"additionalProperties":false}},"title":"Result"}'
)


@pytest.fixture
def url() -> str:
    """A registry in which a subject has the schema without marks."""
    url = f"mock://{uuid4()}"
    SchemaRegistry(url).register_blocking("results-value", ResolvedSchema("JSON", UNMARKED))
    return url


def test_times_are_marked_at_any_depth(url: str) -> None:
    definitions = json.loads(JsonSchema(SchemaRegistry(url), Stay).schema.text)["$defs"]
    stay = definitions["Stay"]["properties"]
    assert stay["leftAt"]["anyOf"][0]["x-format"] == "date-time"
    assert stay["doses"]["additionalProperties"]["items"]["x-format"] == "time"
    assert definitions["Result"]["properties"]["taken"]["x-format"] == "date-time"


@pytest.mark.parametrize("is_blocking", [True, False])
@pytest.mark.parametrize("auto_register", [True, False])
def test_a_subject_with_an_unmarked_schema_keeps_working(
    url: str, auto_register: bool, is_blocking: bool
) -> None:
    serde = JsonSchema(SchemaRegistry(url, auto_register=auto_register), Result)
    if is_blocking:
        serde.register_blocking("results-value")
    else:
        asyncio.run(serde.register("results-value"))
    assert serde.deserialize(serde.serialize(RESULT)) == RESULT
    assert ("x-format" in serde.schema.text) == auto_register


def test_a_schema_that_is_registered_in_neither_form_is_rejected(url: str) -> None:
    with pytest.raises(RegistryError, match="not registered"):
        JsonSchema(SchemaRegistry(url, auto_register=False), Stay).register_blocking("results-value")
