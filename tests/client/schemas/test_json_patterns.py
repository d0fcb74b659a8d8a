"""A JSON Schema's patterns keep their meaning, but only get a limited time for each value."""

import json
import re
import resource
import subprocess
import sys
from typing import Any

import pytest

from ottla.client.schemas.as_json import check_json
from ottla.client.schemas.schema import ResolvedSchema

pytestmark = pytest.mark.integration

_SLOW = "^(a|aa)+$"
_TEXT = "a" * 60 + "!"
_NAMES = {"patternProperties": {_SLOW: True}}
_CHECK = """
import json, sys
from ottla.client.schemas.as_json import check_json
from ottla.client.schemas.schema import ResolvedSchema

try:
    check_json(ResolvedSchema("JSON", sys.argv[1]), json.loads(sys.argv[2]))
except ValueError as error:
    print(error)
check_json(ResolvedSchema("JSON", '{"pattern": "a"}'), "a later value is still checked")
"""


def cap() -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (2**30, 2**30))
    resource.setrlimit(resource.RLIMIT_CPU, (10, 10))


def check(schema: object, value: object) -> None:
    check_json(ResolvedSchema("JSON", json.dumps(schema)), value)


@pytest.mark.skipif(sys.platform != "linux", reason="needs RLIMIT_DATA")
@pytest.mark.parametrize(
    ("schema", "value"),
    [
        ({"pattern": _SLOW}, _TEXT),
        ({"not": {"pattern": r"^(?=a)(a|aa)+\1$"}}, _TEXT),
        ({"propertyNames": {"pattern": _SLOW}}, {_TEXT: 1}),
        (_NAMES, {_TEXT: 1}),
        ({"additionalProperties": False, **_NAMES}, {_TEXT: 1}),
        ({"items": {"not": {"pattern": _SLOW}}}, ["a" * 24 + "!"] * 3_000),
    ],
    ids=["plain", "lookahead", "names", "properties", "additional", "many-strings"],
)
def test_a_value_that_takes_too_long_to_match_is_refused(schema: object, value: object) -> None:
    command = [sys.executable, "-c", _CHECK, json.dumps(schema), json.dumps(value)]
    done = subprocess.run(command, capture_output=True, text=True, preexec_fn=cap, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")
    assert "more than 1 s" in done.stdout
    assert "aaa" not in done.stdout


@pytest.mark.parametrize(
    ("schema", "valid", "invalid"),
    [
        ({"pattern": r"^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$"}, "1.50", "."),  # pydantic's Decimal
        ({"pattern": r"^/{id}/{d}/x{2}\{$"}, "/{id}/{d}/xx{", "/{id}//xx{"),
        ({"pattern": r"^\p{L}+$"}, "Muñoz", "R2"),
        ({"pattern": r"^(\w)\1$"}, "ññ", "ñn"),
        ({"pattern": "^a\nb"}, "a\nb\ud800", "b"),
        ({"pattern": _SLOW}, 7, "aab"),
        ({"pattern": "^(?:[A-Za-z0-9+/]{4})*$"}, "QUJD" * 250_000, "QUJ"),
        ({"items": {"pattern": r"^P-\d+$"}}, [f"P-{number}" for number in range(5_000)], ["P-1", "Q"]),
        ({"patternProperties": {"^x-": {"type": "integer"}}}, {"x-a": 1, "b": ""}, {"x-a": ""}),
        ({"patternProperties": {"^x-": True}, "additionalProperties": False}, {"x-a": 1}, {"b": 1}),
    ],
    ids=[
        "lookahead",
        "braces",
        "class",
        "backreference",
        "odd",
        "short",
        "long",
        "many",
        "properties",
        "additional",
    ],
)
def test_ordinary_patterns_still_decide(schema: object, valid: Any, invalid: Any) -> None:
    check(schema, valid)
    with pytest.raises(ValueError, match="violates the rule"):
        check(schema, invalid)


def test_an_invalid_pattern_is_not_blamed_on_the_value() -> None:
    with pytest.raises(re.error):
        check({"pattern": "("}, "Ana")
