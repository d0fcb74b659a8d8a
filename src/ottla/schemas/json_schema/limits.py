"""Decides whether all of a case's values satisfy a limit such as `maximum` or `pattern`."""

from fractions import Fraction
from math import ceil, floor, inf
from typing import Any, Final

from ottla.schemas.json_schema.cases import Case, matches

_NUMBERS: Final = ("minimum", "exclusiveMinimum", "maximum", "exclusiveMaximum", "multipleOf")
LIMITS: Final = {
    "integer": _NUMBERS,
    "number": _NUMBERS,
    "string": ("minLength", "maxLength", "pattern", "format", "contentEncoding"),
    "array": ("minItems", "maxItems", "uniqueItems"),
    "object": ("minProperties", "maxProperties"),
}
"""The keywords that apply to each type."""


def satisfies_limit(case: Case, keyword: str, limit: Any) -> bool:
    own = case.all(keyword)
    if limit in own:
        return True
    match keyword:
        case "minimum" | "exclusiveMinimum":
            return _is_above(case, limit, sign=1, is_strict=keyword != "minimum")
        case "maximum" | "exclusiveMaximum":
            return _is_above(case, limit, sign=-1, is_strict=keyword != "maximum")
        case "multipleOf":
            steps = [*own, *[1] * (case.type == "integer"), *[case.value] * (case.json is not None)]
            return any(Fraction(str(step)) % Fraction(str(limit)) == 0 for step in steps)
        case "pattern":
            return case.json is not None and bool(matches(limit, case.value, case.budget))
        case "format" | "contentEncoding" | "uniqueItems":
            return not limit

    sizes = [*own, *([] if case.json is None else [len(case.value)])]
    if keyword.startswith("min"):
        return bool(max([0, *sizes, len(case.required) * (case.type == "object")]) >= limit)
    return bool(min([inf, *sizes]) <= limit)


def _is_above(case: Case, limit: float, *, sign: int, is_strict: bool) -> bool:
    """Return whether all of the case's numbers are above `limit`, or below it if `sign` is -1."""
    name = "Minimum" if sign > 0 else "Maximum"
    inclusive = [sign * bound for bound in (*case.all(name.lower()), *[case.value] * (case.json is not None))]
    exclusive = [sign * bound for bound in case.all(f"exclusive{name}")]
    if case.type == "integer":
        inclusive = [*map(ceil, inclusive), *(floor(bound) + 1 for bound in exclusive)]

    lowest = max(inclusive, default=-inf)
    bound = sign * limit
    return bool(
        lowest > bound or (lowest == bound and not is_strict) or max(exclusive, default=-inf) >= bound
    )
