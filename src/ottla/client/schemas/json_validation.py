"""Validates values against a JSON Schema, without fetching references, and in a bounded time."""

import json
from collections import Counter
from collections.abc import Callable, Iterator
from contextvars import Context, ContextVar
from fractions import Fraction
from functools import cache, lru_cache
from math import isfinite
from typing import Any, Final
from urllib.parse import urljoin

from jsonschema import Draft7Validator, ValidationError, validators
from referencing import Registry, Resource
from referencing.exceptions import Unresolvable
from referencing.jsonschema import DRAFT7

from ottla.client.schemas.json_patterns import PATTERN_KEYWORDS
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.invalid_data import InvalidData
from ottla.schemas.json_schema.parse import CHECKS_MAX, TOO_MANY_CHECKS

_BRANCHING: Final = ("$ref", "$dynamicRef", "$recursiveRef", "allOf", "anyOf", "oneOf")
Keyword = Callable[[Any, Any, Any, Any], Any]


_CHECKS: Final = ContextVar[Counter[int]]("checks")
"""How often each part of the value has been checked, by its `id()`. Shared subschemas can make that
exponential."""


def first_error(schema: ResolvedSchema, tree: Any) -> Any:
    """Return the first ValidationError, or None. Raises InvalidData if the value can't be checked."""
    context = Context()
    context.run(_CHECKS.set, Counter())
    try:
        return context.run(next, _validator(schema).iter_errors(tree), None)
    except Unresolvable:
        raise InvalidData("a $ref in its schema is not among the references") from None


def reference_resolver(schema: ResolvedSchema) -> Any:
    """Return a `referencing` resolver for the `$ref` keywords in a JSON Schema."""
    return _references(schema).resolver_with_root(Resource.from_contents(json.loads(schema.text), DRAFT7))


@lru_cache(100)
def _validator(schema: ResolvedSchema) -> Any:
    root = json.loads(schema.text)
    return _extended(validators.validator_for(root, Draft7Validator))(root, registry=_references(schema))


@cache
def _extended(draft: Any) -> Any:
    """Return a draft's validator class with our keywords."""
    keywords = {name: _counted(check) for name, check in draft.VALIDATORS.items() if name in _BRANCHING}
    keywords |= {"multipleOf": _multiple_of, **PATTERN_KEYWORDS}
    extended = validators.extend(draft, keywords)  # type: ignore[no-untyped-call]
    plain_evolve = extended.evolve

    def evolve(validator: Any, **changes: Any) -> Any:
        """At a subschema that names its draft, jsonschema would switch to that draft's own keywords."""
        evolved = plain_evolve(validator, **changes)
        evolved_class: Any = type(evolved)
        if evolved_class is extended:
            return evolved
        state = {field.alias: getattr(evolved, field.name) for field in evolved.__attrs_attrs__ if field.init}
        return _extended(evolved_class)(**state)

    extended.evolve = evolve
    return extended


def _references(schema: ResolvedSchema) -> Registry[Any]:
    resources = [
        (name, Resource.from_contents(json.loads(text), DRAFT7)) for name, text in schema.dependencies()
    ]
    root = json.loads(schema.text)
    base = str(root.get("$id", "")) if isinstance(root, dict) else ""
    resources += [(urljoin(base, name), resource) for name, resource in resources]
    return Registry().with_resources(resources)


def _counted(check: Keyword) -> Keyword:
    def counted(validator: Any, argument: Any, value: Any, schema: Any) -> Iterator[ValidationError]:
        checks = _CHECKS.get()
        is_first = id(value) not in checks
        checks[id(value)] += 1
        if checks[id(value)] > CHECKS_MAX:
            raise InvalidData(f"its schema {TOO_MANY_CHECKS}")

        try:
            yield from check(validator, argument, value, schema)
        finally:
            if is_first and not isinstance(value, dict | list):  # one None or 0 can occur in many places
                del checks[id(value)]

    return counted


def _multiple_of(validator: Any, step: float, value: Any, schema: Any) -> Iterator[ValidationError]:
    """Check `multipleOf` in decimal, because in binary 19.99 isn't a multiple of 0.01."""
    if not isinstance(value, float) or not isfinite(value):
        yield from Draft7Validator.VALIDATORS["multipleOf"](validator, step, value, schema)
    elif Fraction(repr(value)) % Fraction(repr(step)):
        yield ValidationError("multipleOf")
