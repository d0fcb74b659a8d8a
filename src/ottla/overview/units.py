"""Parses and formats amounts with units, such as `30d` or `10GB` for a topic's retention."""

import re
from collections.abc import Mapping
from decimal import Decimal
from typing import Final

from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode

_DURATIONS_MS: Final = {"d": 86_400_000, "h": 3_600_000, "min": 60_000, "s": 1000, "ms": 1}
"""Duration units. `m` is deliberately missing, because in a retention period it could mean months."""
_SIZES: Final = {
    "TiB": 2**40,
    "TB": 10**12,
    "GiB": 2**30,
    "GB": 10**9,
    "MiB": 2**20,
    "MB": 10**6,
    "KiB": 2**10,
    "kB": 10**3,
    "KB": 10**3,
    "B": 1,
}
_AMOUNT: Final = re.compile(r"\+?([0-9]{1,19}(?:\.[0-9]{1,2})?)\s*([a-zA-Z]*)")
"""Matches a number and its unit. Only two decimals are allowed, because `1.000` means one thousand in
Spanish."""
_BARE_RETENTION_MIN: Final = 10_000
"""The smallest positive retention accepted without a unit. A lower number is unlikely to mean milliseconds or
bytes, and would delete everything."""


def parse_duration(text: str) -> int | None:
    """Parse a duration such as `15min` into milliseconds, and return None if the text isn't one."""
    return _parse_amount(text, _DURATIONS_MS)


def _parse_amount(text: str, units: Mapping[str, int]) -> int | None:
    match = _AMOUNT.fullmatch(text.strip())
    return round(Decimal(match[1]) * units[match[2]]) if match and match[2] in units else None


def to_base_unit(key: str, text: str) -> str:
    """Convert a value to the plain number that brokers expect. Raises ApiError if the unit is unclear."""
    units = _units_of(key)
    if not units or (match := _AMOUNT.fullmatch(text.strip())) is None:
        return text

    if (amount := _parse_amount(text, units)) is not None:
        return str(amount)
    if match[2] or (key.startswith("retention.") and 0 < Decimal(match[1]) < _BARE_RETENTION_MIN):
        problem = Text(
            "{key}={value} needs one of these units: {units}.", key=key, value=text, units=", ".join(units)
        )
        raise ApiError(ErrorCode.INVALID_CONFIG, problem)
    return text.strip()


def with_unit(key: str, value: str) -> str:
    """Format a value in the largest unit that represents it exactly, such as `7 d`."""
    amount = int(value) if value.isdecimal() else 0
    exact = (f"{amount // size} {unit}" for unit, size in _units_of(key).items() if amount % size == 0)
    return next(exact, value) if amount else value


def _units_of(key: str) -> Mapping[str, int]:
    if key.endswith(".ms"):
        return _DURATIONS_MS
    return _SIZES if key.endswith(".bytes") else {}
