"""Values that people type are checked against a registered JSON Schema."""

import json

import pytest

from ottla.client.schemas.as_json import check_json
from ottla.client.schemas.schema import ResolvedSchema


def test_a_price_is_a_multiple_of_a_cent_although_its_float_is_not() -> None:
    cents = ResolvedSchema("JSON", '{"multipleOf": 0.01}')
    check_json(cents, 19.99)
    with pytest.raises(ValueError, match="multipleOf"):
        check_json(cents, 19.995)


def test_a_reference_is_found_relative_to_the_id_of_its_schema() -> None:
    text = json.dumps({"$id": "https://ward.example/stay.json", "items": {"$ref": "bed.json"}})
    stay = ResolvedSchema("JSON", text, (("bed.json", ResolvedSchema("JSON", '{"type": "integer"}')),))
    check_json(stay, [7])
    with pytest.raises(ValueError, match="violates the rule"):
        check_json(stay, ["7"])
