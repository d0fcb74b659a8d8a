"""Encodes the values that one task sends to another through an internal topic."""

from collections.abc import Callable
from decimal import Decimal
from math import isnan
from typing import Any

from ottla.client.serdes.serde import Serde, exact_serializer


def internal_serializer(serde: Serde[Any]) -> Callable[[Any], bytes | None]:
    """Return a serializer that raises ChangedData if the next task would read a different value.

    NaN is allowed to become None, as it does in output topics, because otherwise a single disconnected sensor
    would fail a whole reading. This happens only in fields that allow None, since other fields can't decode
    null.
    """
    return exact_serializer(serde, _is_nan_or_null)


def _is_nan_or_null(written: object, read: object) -> bool:
    return _is_nan(written) and (read is None or _is_nan(read))


def _is_nan(value: object) -> bool:
    if isinstance(value, Decimal):
        return value.is_nan()
    return isinstance(value, float) and isnan(value)
