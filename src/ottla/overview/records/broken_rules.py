"""Explains in plain words which schema rule a hand-written value breaks."""

import json
from typing import Any, Final

from ottla.client.schemas.as_json import BrokenRule
from ottla.overview.phrases import join_truncated
from ottla.overview.text import Text

_TYPES: Final = {
    "integer": Text("an integer"),
    "number": Text("a number"),
    "string": Text("a string"),
    "boolean": Text("true or false"),
    "object": Text("an object"),
    "array": Text("an array"),
    "null": "null",
}


def describe_broken_rule(error: BrokenRule) -> Text:
    """Return a sentence such as "cents must be an integer." It quotes only the schema, never the value."""
    field = error.field or Text("the value")
    limit = error.limit

    if error.rule == "type" and limit:
        return Text("{field} must be {expected}.", field=field, expected=_one_of_types(limit))
    if error.rule == "const":
        return Text("{field} must be {expected}.", field=field, expected=_quoted([limit]))
    if error.rule == "enum":
        return Text("{field} must be one of {values}.", field=field, values=_quoted(limit))

    too_short = Text("{field} must have a length of at least {limit}.", field=field, limit=limit)
    too_long = Text("{field} must have a length of at most {limit}.", field=field, limit=limit)
    unknown_field = Text("{field} has a field that the schema doesn't allow.", field=field)
    sentences = {
        "required": Text("{field} is required.", field=field),
        "additionalProperties": unknown_field,
        None: unknown_field,
        "minimum": Text("{field} must be at least {limit}.", field=field, limit=limit),
        "maximum": Text("{field} must be at most {limit}.", field=field, limit=limit),
        "exclusiveMinimum": Text("{field} must be greater than {limit}.", field=field, limit=limit),
        "exclusiveMaximum": Text("{field} must be less than {limit}.", field=field, limit=limit),
        "multipleOf": Text("{field} must be a multiple of {limit}.", field=field, limit=limit),
        "minLength": too_short,
        "minItems": too_short,
        "maxLength": too_long,
        "maxItems": too_long,
        "pattern": Text("{field} must match the pattern {pattern}", field=field, pattern=limit),
    }
    other = Text("{field} breaks the schema's {rule} rule.", field=field, rule=error.rule)
    return sentences.get(error.rule, other)


def _one_of_types(names: list[str]) -> str:
    first, *others = dict.fromkeys(names)
    text = _TYPES.get(first, first)
    return Text("{first} or {second}", first=text, second=_one_of_types(others)) if others else text


def _quoted(values: list[Any]) -> str:
    return join_truncated([json.dumps(value, ensure_ascii=False) for value in values])
