"""Tests for validating hand-typed values against a registered JSON Schema."""

import json

import pytest

from ottla.client.schemas.as_json import check_json
from ottla.client.schemas.schema import ResolvedSchema


def test_a_price_counts_as_a_multiple_of_a_cent_despite_float_rounding() -> None:
    cents = ResolvedSchema("JSON", '{"multipleOf": 0.01}')
    check_json(cents, 19.99)
    with pytest.raises(ValueError, match="multipleOf"):
        check_json(cents, 19.995)


def test_a_reference_is_resolved_relative_to_its_schema_id() -> None:
    text = json.dumps({"$id": "https://ward.example/stay.json", "items": {"$ref": "bed.json"}})
    stay = ResolvedSchema("JSON", text, (("bed.json", ResolvedSchema("JSON", '{"type": "integer"}')),))
    check_json(stay, [7])
    with pytest.raises(ValueError, match="violates the rule"):
        check_json(stay, ["7"])
