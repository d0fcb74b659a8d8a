"""Tests for validating JSON Schemas without downloads, and for comparing them by the values they allow."""

import json
from enum import StrEnum
from types import GenericAlias
from typing import Any, Literal

import pytest
from pydantic import Field, create_model

from ottla.client.schemas import JsonSchema, SchemaRegistry
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import parse
from tests.schemas.comparing import broken

INT, TEXT, NULL = {"type": "integer"}, {"type": "string"}, {"type": "null"}


def open_(*required: str, **properties: Any) -> dict[str, Any]:
    return {"type": "object", "properties": properties, "required": required}


def closed(*required: str, **properties: Any) -> dict[str, Any]:
    return open_(*required, **properties) | {"additionalProperties": False}


def tagged(tag: str, **properties: Any) -> dict[str, Any]:
    return closed("tag", tag={"const": tag}, **properties)


@pytest.mark.parametrize(
    ("reader", "writer", "expected"),
    [
        ({"type": "number"}, INT, ""),
        (INT, {"type": "number"}, "$ TYPE_CHANGED"),
        ({"anyOf": [INT, NULL]}, {"type": ["null", "integer"]}, ""),
        (closed(a=INT, b=INT), closed(a=INT), ""),
        (closed("b", a=INT, b=INT), closed(a=INT), "$.b REQUIRED_ATTRIBUTE_ADDED"),
        (closed(a=INT), closed(a=INT, b=INT), "$.b PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"),
        (open_(a=INT, b=INT), open_(a=INT), "$.b PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"),
        (open_(a=INT), open_(a=INT, b=INT), ""),
        (closed(a=INT), open_(a=INT), "$ ADDITIONAL_PROPERTIES_REMOVED"),
        (open_(a={"items": TEXT}), open_(a={"items": INT}), "$.a[] TYPE_CHANGED"),
        ({"enum": [1, 2]}, {"enum": [1.0]}, ""),
        ({"enum": [1]}, {"enum": [True]}, "$ ENUM_ARRAY_NARROWED"),
        (TEXT | {"maxLength": 2, "pattern": "^a"}, {"enum": ["a", "ab"]}, ""),
        (TEXT | {"maxLength": 2}, TEXT, "$ LIMIT_NARROWED"),
        (INT | {"minimum": 1}, INT | {"minimum": 0, "exclusiveMinimum": True}, ""),
        ({"multipleOf": 0.1}, {"multipleOf": 0.3}, ""),
        ({"oneOf": [tagged("a", x=INT), tagged("b")]}, {"oneOf": [tagged("a")]}, ""),
        ({"oneOf": [open_(a=INT), open_(b=INT)]}, open_(a=INT), "$ ONE_OF_AMBIGUOUS"),
        (INT | {"not": {"const": 1}}, INT, "$ KEYWORD_CHANGED"),
        ({"not": {"enum": [1]}}, INT | {"not": {"enum": [1, 2]}}, ""),
        ({"not": {"enum": [1, 2]}}, INT | {"not": {"enum": [1]}}, "$ KEYWORD_CHANGED"),
        ({"contains": {"type": "number"}}, {"contains": INT}, ""),
        ({"dependencies": {"a": ["b"], "c": {}}}, {"dependencies": {"a": ["b", "c"], "c": open_("d")}}, ""),
        ({"propertyNames": {"enum": ["a", "b"]}}, {"propertyNames": {"enum": ["a"]}}, ""),
        ({"oneOf": [closed(a=INT, x=INT), closed(b=INT)]}, {"oneOf": [closed(a=INT), closed(b=INT)]}, ""),
        ({"not": {}}, INT, "$ KEYWORD_CHANGED"),
        (closed(a=INT, next={"$ref": "#"}), closed(next={"$ref": "#"}), ""),
        (
            {"$ref": "#/$defs/a", "$defs": {"a": INT}},
            {"$ref": "#/$defs/a", "$defs": {"a": TEXT}},
            "$ TYPE_CHANGED",
        ),
    ],
)
def test_a_conflict_reports_the_property_and_the_rule(reader: Any, writer: Any, expected: str) -> None:
    assert broken("JSON", reader, writer) == expected


def test_a_branch_without_a_type_can_gain_an_optional_field() -> None:
    """FHIR's schema has this form."""

    def resources(**more: Any) -> dict[str, Any]:
        branches = {"Patient": tagged("Patient", **more), "Flag": tagged("Flag", subject={"$ref": "#"})}
        untyped = {
            name: {k: v for k, v in branch.items() if k != "type"} for name, branch in branches.items()
        }
        return {"oneOf": [{"$ref": f"#/definitions/{name}"} for name in branches], "definitions": untyped}

    assert broken("JSON", resources(age=INT), resources()) == ""
    assert broken("JSON", resources(), resources(age=INT)) != ""


def test_the_lenient_policy_lets_an_open_schema_gain_and_lose_an_optional_property() -> None:
    old, new = open_(a=INT), open_(a=INT, b=INT)
    assert broken("JSON", new, old, is_lenient=True) == broken("JSON", old, new, is_lenient=True) == ""
    assert broken("JSON", open_(a=TEXT), old, is_lenient=True) == "$.a TYPE_CHANGED"


@pytest.mark.parametrize(
    ("schema", "reason"),
    [
        ({"$ref": "http://127.0.0.1:9/a.json"}, "doesn't fetch"),
        ({"$ref": "file:///etc/passwd"}, "doesn't fetch"),
        ({"$ref": "#/nowhere"}, "has no target"),
        ({"anyOf": [{"$ref": "#"}]}, "refers to itself"),
        ({"type": "int"}, "`int` is not a type"),
        ({"minLength": "1"}, "must have the type integer"),
        ({"properties": {"a": "string"}}, "`string` is not a schema"),
        ([], "is not a schema"),
    ],
)
def test_an_invalid_schema_is_rejected_with_a_reason(schema: Any, reason: str) -> None:
    with pytest.raises(InvalidSchema, match=reason):
        parse("JSON", json.dumps(schema))


@pytest.mark.parametrize("ref", ["bed.json", "bed.json#/properties/a", "https://ward.example/bed"])
def test_a_ref_resolves_a_reference_by_name_or_id(ref: str) -> None:
    bed = json.dumps(open_(a=INT) | {"$id": "https://ward.example/bed"})
    assert parse("JSON", json.dumps({"$id": "https://lab.example/x", "$ref": ref}), [("bed.json", bed)])


def test_a_backtracking_pattern_is_matched_in_linear_time() -> None:
    assert broken("JSON", {"pattern": "^(a+)+$"}, {"const": "a" * 100 + "b"}) == "$ LIMIT_NARROWED"


@pytest.mark.integration
def test_exponentially_many_alternatives_are_rejected() -> None:
    writer = {"allOf": [{"anyOf": [{"minLength": each}, {"maxLength": each}]} for each in range(60)]}
    with pytest.raises(InvalidSchema, match="too complex"):
        broken("JSON", {"minLength": 0}, writer)


def model_schema(wards: str, **more_fields: Any) -> object:
    define: Any = create_model
    admitted = define("Admitted", kind=(Literal["admitted"], "admitted"), **more_fields)
    discharged = define("Discharged", kind=(Literal["discharged"], "discharged"), note=(str, ""))
    beds = GenericAlias(dict, (StrEnum("Ward", wards), int))
    model = define("Event", event=(admitted | discharged, Field(discriminator="kind")), beds=(beds, ...))
    return json.loads(JsonSchema(SchemaRegistry("mock://evolution"), model).schema.text)


def test_a_branch_of_a_pydantic_union_can_gain_an_optional_field() -> None:
    assert not broken("JSON", model_schema("a b", note=(str, "")), model_schema("a b"))


def test_an_enum_in_a_dictionary_can_gain_a_value() -> None:
    assert not broken("JSON", model_schema("a b c"), model_schema("a b"))
