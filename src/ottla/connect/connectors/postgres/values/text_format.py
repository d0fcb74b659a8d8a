"""Parsers for PostgreSQL's text representation of values, in the styles that `database/session.py` selects.

They raise ValueError if the text can't be parsed.
"""

import re
from collections.abc import Callable
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any, Final

from ottla.connect.values.debezium import EPOCH

DAY_US: Final = 86_400_000_000
_MONTH_US: Final = 2_629_800_000_000
"""The length of a month in microseconds. Debezium uses an average of 30.4375 days."""
_DAYS_OF_400_YEARS: Final = 146_097
_QUOTED: Final = r'"((?:[^"\\]++|\\.)*+)"'
_ELEMENT: Final = re.compile(rf"{_QUOTED}|([^,]+)", re.DOTALL)
_PAIR: Final = re.compile(rf"{_QUOTED}=>(?:{_QUOTED}|(NULL))", re.DOTALL)
_ESCAPE: Final = re.compile(r"\\(.)", re.DOTALL)
_INTERVAL: Final = re.compile(
    r"P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?T?(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?"
)
_ZONED_TIME: Final = re.compile(r"([\d:.]+)([+-])([\d:]+)")


def days(text: str) -> int:
    """Return the number of days since 1970, even for years before 1 or after 9999."""
    year, month, day = map(int, text.removesuffix(" BC").split("-"))
    cycles, year = divmod(1 - year if text.endswith("BC") else year, 400)
    return (date(year + 400, month, day) - EPOCH.date()).days + (cycles - 1) * _DAYS_OF_400_YEARS


def parse_time_us(text: str) -> int:
    clock, _, fraction = text.partition(".")
    hours, minutes, seconds = (*map(int, clock.split(":")), 0, 0)[:3]
    return ((hours * 60 + minutes) * 60 + seconds) * 1_000_000 + int(fraction.ljust(6, "0"))


def parse_timestamp_us(text: str) -> int:
    if text[4] == "-" and text[-1] != "C":
        return (datetime.fromisoformat(text) - EPOCH) // timedelta.resolution
    day, clock, *era = text.split(" ")
    return days(" ".join((day, *era))) * DAY_US + parse_time_us(clock)


def to_iso_zoned_timestamp(text: str, digits: int) -> str:
    """Convert a timestamp to ISO 8601, with a fixed number of fractional digits."""
    if text.endswith("infinity"):
        return text

    moment, _, era = text.partition("+00")
    whole, _, fraction = moment.replace(" ", "T").partition(".")
    year, _, rest = whole.partition("-")
    if era:
        whole = f"{'-' if int(year) > 1 else ''}{int(year) - 1:04}-{rest}"
    elif len(year) > 4:
        whole = f"+{whole}"
    return f"{whole}.{fraction.ljust(digits, '0')}Z" if digits else f"{whole}Z"


def to_iso_zoned_time(text: str) -> str:
    clock, sign, offset = _match(_ZONED_TIME, text).groups()
    in_utc = (parse_time_us(clock) - int(f"{sign}1") * parse_time_us(offset)) % DAY_US
    shown = (EPOCH + timedelta(microseconds=in_utc)).time().isoformat("microseconds")
    return f"{shown.rstrip('0').removesuffix('.')}Z"


def parse_interval_us(text: str) -> int:
    *whole, seconds = _match(_INTERVAL, text).groups("0")
    years, months, day_count, hours, minutes = map(int, whole)
    clock_us = (hours * 60 + minutes) * 60_000_000 + int(Decimal(seconds) * 1_000_000)
    return (years * 12 + months) * _MONTH_US + day_count * DAY_US + clock_us


def to_iso_duration(text: str) -> str:
    """Convert an interval to an ISO 8601 duration, including the parts that are zero."""
    return "P{}Y{}M{}DT{}H{}M{}S".format(*_match(_INTERVAL, text).groups("0"))


def parse_finite_decimal(text: str) -> Decimal:
    number = Decimal(text)
    if not number.is_finite():
        raise ValueError
    return number


def parse_variable_decimal(text: str) -> dict[str, Any]:
    whole, _, fraction = text.partition(".")
    unscaled = int(whole + fraction)
    size = (unscaled if unscaled >= 0 else ~unscaled).bit_length() // 8 + 1
    return {"scale": len(fraction), "value": unscaled.to_bytes(size, signed=True)}


def array(text: str, element: Callable[[str], Any]) -> list[Any]:
    """Parse a one-dimensional array."""
    inner = text[text.index("{") + 1 : -1]
    if inner.startswith("{"):
        raise ValueError
    return [
        None if plain == "NULL" else element(plain or _ESCAPE.sub(r"\1", quoted))
        for quoted, plain in _ELEMENT.findall(inner)
    ]


def hstore(text: str) -> dict[str, str | None]:
    return {
        _ESCAPE.sub(r"\1", key): None if null else _ESCAPE.sub(r"\1", value)
        for key, value, null in _PAIR.findall(text)
    }


def _match(pattern: re.Pattern[str], text: str) -> re.Match[str]:
    if (match := pattern.fullmatch(text)) is None:
        raise ValueError
    return match
