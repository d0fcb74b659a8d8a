"""Built-in aggregations: sum, mean, minimum and maximum.

Each aggregation consists of one function that turns a single number into a result, and another that merges
two results. The result for an empty group is None. `of` extracts the number from a value; by default, the
value itself is used.
"""

import operator
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from decimal import Decimal
from math import isfinite
from typing import Any, Final, Self

from msgspec import Struct

from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.json_serdes import Json
from ottla.client.serdes.serde import Serde, serde_for, without_constraints
from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.topology.types import Format, Unknown
from ottla.streams.topology.user_function import UserFunction

_NUMBER_TYPE: Final[Any] = int | float
NUMBER: Final[Serde[Any]] = serde_for(_NUMBER_TYPE)
"""The JSON serde for numbers. It reads integers back as integers, not as floats."""
_SUM_TYPE: Final[Any] = int | float | Decimal
SUM: Final[Serde[Any]] = serde_for(_SUM_TYPE)
"""Like `NUMBER`, but also supports decimals, which it writes as strings to keep them exact."""


@dataclass(frozen=True, slots=True)
class Summary:
    """The count, sum, mean, minimum and maximum of a group. `summarize` returns a table of these.

    Example:
        ```
        by_patient.summarize("pulses").map_values(lambda pulses: pulses.max - pulses.min).to(spreads)
        ```
    """

    count: int
    sum: int | float
    mean: float
    min: int | float
    max: int | float


class _StoredMean(Struct):
    mean: float
    sum: int | float | Decimal
    count: int


class _Mean(float):
    """A float mean that remembers its sum and count, so that more numbers can be added to it."""

    __slots__ = ("count", "sum")
    sum: Any
    count: int

    @classmethod
    def of(cls, total: float | Decimal, count: int) -> Self:
        mean = cls(total / count)
        mean.sum = total
        mean.count = count
        return mean


class MeanSerde:
    """The serde for a stored mean: JSON with the fields `mean`, `sum` and `count`."""

    def __init__(self) -> None:
        self._json = Json(_StoredMean)

    def serialize(self, data: _Mean) -> bytes | None:
        stored = _StoredMean(float(data), data.sum, data.count)
        if isfinite(data) and type(data.sum) in (int, float):  # JSON always preserves these numbers
            return self._json.serialize_unchecked(stored)
        return self._json.serialize(stored)

    def deserialize(self, data: bytes | None) -> _Mean:
        stored = self._json.deserialize(data)
        return _Mean.of(stored.sum, stored.count)


MEAN: Final[Serde[Any]] = MeanSerde()


def sum_format(values: Format) -> Format:
    """Return the format for a sum of these values. The sum may exceed any limit on a single value."""
    return values if isinstance(values, Unknown) else without_constraints(values)


def sum_aggregation(of: UserFunction | None, sign: int = 1) -> Aggregation:
    """Return the aggregation that adds numbers, or subtracts them if `sign` is -1."""
    if of is None:  # the sum keeps the values' type
        signed = operator.pos if sign > 0 else operator.neg
        return _merging(of, lambda value: signed(_reject_nan(value)), operator.add)
    return _merging(of, lambda number: sign * _addend(number), operator.add)


def mean_aggregation(of: UserFunction | None, sign: int = 1) -> Aggregation:
    """Return the aggregation that adds numbers to a mean, or removes them if `sign` is -1."""

    def merge(first: _Mean, second: _Mean) -> _Mean | None:
        count = first.count + second.count
        return _Mean.of(first.sum + second.sum, count) if count else None

    return _merging(of, lambda number: _Mean.of(sign * _addend(number), sign), merge)


def min_max_aggregation(choose: Callable[[Any, Any], Any], of: UserFunction | None) -> Aggregation:
    """Return the aggregation that keeps the value that `min` or `max` chooses."""
    return _merging(of, _reject_nan, choose)


def summary_aggregation(of: UserFunction | None) -> Aggregation:
    """Return an aggregation that produces a `Summary`."""
    return _merging(of, _summary_of, _merge_summaries)


def multi_summary_aggregation(functions: Mapping[str, UserFunction]) -> Aggregation:
    """Return an aggregation that produces one `Summary` per function."""

    def summaries_of(*arguments: Any) -> dict[str, Summary]:
        return {label: _summary_of(function.call(*arguments)) for label, function in functions.items()}

    def merge(first: dict[str, Summary], second: dict[str, Summary]) -> dict[str, Summary]:
        # A stored result may lack labels that were added in a newer version of the application.
        both = {label: _merge_summaries(first[label], second[label]) for label in first if label in second}
        return first | second | both

    takes_key = any(function.takes_key for function in functions.values())
    return _merging(UserFunction(summaries_of, takes_key), lambda summaries: summaries, merge)


def _addend(number: object) -> Any:
    if not isinstance(number, (int, float, Decimal)):
        raise InvalidData(
            f"sum and mean need an int, a float or a Decimal, but got `{type(number).__name__}`."
        )
    return _reject_nan(number)


def _reject_nan(value: Any) -> Any:
    """Reject NaN.

    NaN would corrupt a sum permanently, and make `min` and `max` depend on the order of the values.
    """
    if value != value:  # also works for Decimal
        raise InvalidData("NaN has no sum, mean, minimum or maximum. Remove such values with `filter` first.")
    return value


def _summary_of(number: float) -> Summary:
    if not isinstance(number, (int, float)):
        raise InvalidData(
            f"summarize needs an int or a float, but got `{type(number).__name__}`. Convert it with `float`. "
            "For an exact sum of decimals, use `sum`."
        )
    return Summary(count=1, sum=_reject_nan(number), mean=number / 1, min=number, max=number)


def _merge_summaries(first: Summary, second: Summary) -> Summary:
    count = first.count + second.count
    total = first.sum + second.sum
    lowest = min(first.min, second.min)
    highest = max(first.max, second.max)
    return Summary(count=count, sum=total, mean=total / count, min=lowest, max=highest)


def _merging(
    of: UserFunction | None, result_of: Callable[[Any], Any], merge: Callable[[Any, Any], Any]
) -> Aggregation:
    """Build an aggregation that merges per-value results, ignoring null values."""

    def merge_results(first: Any, second: Any) -> Any:
        return second if first is None else merge(first, second)

    def add(total: Any, value: Any) -> Any:
        if value is None:
            return total
        return merge_results(total, result_of(value if of is None else of.call(value)))

    if of is None or not of.takes_key:
        return Aggregation(_no_result, add, merge_results)

    def add_with_key(key: Any, total: Any, value: Any) -> Any:
        return total if value is None else merge_results(total, result_of(of.call(key, value)))

    return Aggregation(_no_result, add_with_key, lambda _key, *both: merge_results(*both), takes_key=True)


def _no_result() -> None:
    return None
