"""The values of settings with units, such as `30d` for `retention.ms` or `10GB` for `retention.bytes`."""

import re
from collections.abc import Mapping
from decimal import Decimal
from typing import Final

from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode

_DURATIONS_MS: Final = {"d": 86_400_000, "h": 3_600_000, "min": 60_000, "s": 1000, "ms": 1}
"""Has no `m`, which in a retention could mean months."""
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
"""Has at most two decimals, because `1.000` is a thousand in Spanish."""
_BARE_RETENTION_MIN: Final = 10_000
"""A lower retention without a unit was hardly meant as milliseconds or bytes, and would delete everything."""


def without_unit(key: str, text: str) -> str:
    """Return a value in the unit of its key, as brokers expect it. Raises ApiError for an unclear unit."""
    units = _units_of(key)
    if not units or (found := _AMOUNT.fullmatch(text.strip())) is None:
        return text
    amount = Decimal(found[1])
    if found[2] in units:
        return str(round(amount * units[found[2]]))
    if found[2] or (key.startswith("retention.") and 0 < amount < _BARE_RETENTION_MIN):
        problem = Text(
            "{key}={value} needs one of these units: {units}.", key=key, value=text, units=", ".join(units)
        )
        raise ApiError(ErrorCode.INVALID_CONFIG, problem)
    return text.strip()


def with_unit(key: str, value: str) -> str:
    """Return a broker's value in the largest unit that is exact, such as `7 d`."""
    amount = int(value) if value.isdecimal() else 0
    exact = (f"{amount // size} {unit}" for unit, size in _units_of(key).items() if amount % size == 0)
    return next(exact, value) if amount else value


def _units_of(key: str) -> Mapping[str, int]:
    return _DURATIONS_MS if key.endswith(".ms") else _SIZES if key.endswith(".bytes") else {}
