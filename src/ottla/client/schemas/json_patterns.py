"""JSON Schema's keywords for regular expressions, with a time limit for each value.

Python's `re`, which jsonschema uses, can backtrack for years on a pattern such as `(a|aa)+$`. A linear-time
engine won't do, because ordinary schemas use lookaheads, as pydantic does for `Decimal`.
"""

import re
from collections.abc import Iterator
from contextvars import ContextVar
from functools import lru_cache
from time import thread_time
from typing import Any, Final

import regex
from jsonschema import Draft7Validator, ValidationError

from ottla.client.serdes.invalid_data import InvalidData

_CPU_S_MAX: Final = 1.0
_TOO_SLOW: Final = (
    f"matching it against the patterns in its schema takes more than {_CPU_S_MAX:.0f} s. Avoid nested "
    "repetitions such as (a+)+"
)
_ESCAPE_OR_BRACE: Final = re.compile(r"(\\[pPN]\{|\\.)|\{(?![0-9,]*\})", re.DOTALL)
_REMAINING_S: Final = ContextVar("remaining_s", default=_CPU_S_MAX)
"""The time that is left for the current value. Each value must be validated in a new context."""


@lru_cache(1_000)
def _compiled(pattern: str) -> "regex.Pattern[str]":
    """Compile a pattern. A brace in `/users/{id}` is text in JSON Schema, but a fuzzy match for `regex`."""
    try:
        return regex.compile(_ESCAPE_OR_BRACE.sub(lambda found: found[1] or r"\{", pattern))
    except regex.error as error:
        raise re.error(str(error)) from None


def _matches(pattern: str, text: str) -> bool:
    """Raises InvalidData if the value's time is up, and `re.error` if the pattern is invalid."""
    remaining_s = _REMAINING_S.get()
    started_s = thread_time()
    try:
        return _compiled(pattern).search(text, timeout=max(remaining_s, 0)) is not None
    except TimeoutError:
        raise InvalidData(_TOO_SLOW) from None
    finally:
        _REMAINING_S.set(remaining_s - (thread_time() - started_s))


def _pattern(_validator: Any, pattern: str, value: Any, _schema: Any) -> Iterator[ValidationError]:
    if isinstance(value, str) and not _matches(pattern, value):
        yield ValidationError("pattern")


def _pattern_properties(validator: Any, patterns: Any, value: Any, _schema: Any) -> Iterator[ValidationError]:
    for name, child in value.items() if isinstance(value, dict) else ():
        for pattern, subschema in patterns.items():
            if _matches(pattern, name):
                yield from validator.descend(child, subschema, path=name, schema_path=pattern)


def _additional_properties(validator: Any, rule: Any, value: Any, schema: Any) -> Any:
    """Pass the names that match a pattern to jsonschema as if they were declared."""
    if isinstance(value, dict) and (patterns := schema.get("patternProperties")):
        matching = (name for name in value if any(_matches(pattern, name) for pattern in patterns))
        schema = {"properties": {*schema.get("properties", ()), *matching}}
    return Draft7Validator.VALIDATORS["additionalProperties"](validator, rule, value, schema)


PATTERN_KEYWORDS: Final = {
    "pattern": _pattern,
    "patternProperties": _pattern_properties,
    "additionalProperties": _additional_properties,
}
