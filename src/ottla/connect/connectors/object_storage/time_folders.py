"""Extracts a record's time, and maps it to a folder."""

import re
from datetime import UTC, date, datetime, timedelta, tzinfo
from functools import lru_cache
from typing import Any, Final

from ottla.connect import ConnectError, DataError
from ottla.connect.values.logical_types import decoders, meaning, unchanged, wall_ms_of
from ottla.java.date_format import compile_pattern
from ottla.schemas.iso_times import parse_iso_timestamp

_TOKEN: Final = re.compile(r"'([^']*)'|([A-Za-z])\2*|.", re.DOTALL)
_UNITS: Final = {"Y": "year", "y": "year", "M": "month", "d": "day", "H": "hour", "m": "minute"}
NAME_LENGTH_MAX: Final = 255
"""The maximum length of a path component in file systems and in MinIO."""
_FOLDER: Final = re.compile(rf"(?!\.\.?$)[A-Za-z0-9._=+: -]{{1,{NAME_LENGTH_MAX}}}")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MS: Final = timedelta(milliseconds=1)
_CACHED_FOLDERS_MAX: Final = 1_024
_OUT_OF_RANGE: Final = "The record's time is outside the years 1 to 9999."
_LIKELY_SECONDS: Final = range(10**8, 10**10)
"""As seconds, these are the years 1973 to 2286. As milliseconds, they are only January to April 1970."""


def check_path(path: str) -> None:
    """Raise ValueError if a path could escape its root, or is not portable between stores."""
    if not all(map(_FOLDER.fullmatch, path.split("/"))):
        raise ValueError(
            f"Each folder needs a name of 1 to {NAME_LENGTH_MAX} letters, digits and ._=+:-, not . or .."
        )


def format_time(pattern: str, time: datetime) -> str:
    """Format a time with a Joda-Time pattern such as `'year'=YYYY/MM`.

    Only numeric fields are supported, and anything else raises ValueError.
    """

    def replace(token: re.Match[str]) -> str:
        text = token[0]
        quoted = token[1]
        letter = token[2]

        if letter is None:
            return text if quoted is None else quoted
        if letter not in _UNITS or text.startswith("MMM"):
            raise ValueError("Use YYYY, MM, dd, HH and mm, and put other letters between single quotes")
        number = getattr(time, _UNITS[letter])
        return str(number % 100 if text in ("yy", "YY") else number).zfill(len(text))

    return _TOKEN.sub(replace, pattern).strip("/")


def check_pattern(pattern: str) -> None:
    check_path(format_time(pattern, _EPOCH))

    # Joda-Time's Y is the calendar year. Its other letters can be mixed up just as SimpleDateFormat's can.
    compile_pattern(_TOKEN.sub(lambda token: token[0].lower() if token[2] == "Y" else token[0], pattern))


class TimeFolders:
    """Divides local time into equal periods, and names each period's folder after its start time."""

    def __init__(self, pattern: str, duration_ms: int, zone: tzinfo) -> None:
        self._duration_ms = duration_ms
        self._zone = zone
        self._name = lru_cache(_CACHED_FOLDERS_MAX)(lambda ms: format_time(pattern, _EPOCH + ms * _MS))

    def folder(self, time_ms: int) -> str:
        """Return the folder for a timestamp, raising DataError if it is out of range."""
        try:
            if offset := datetime.fromtimestamp(time_ms // 1000, self._zone).utcoffset():
                time_ms += offset // _MS
            return self._name(time_ms - time_ms % self._duration_ms)
        except (OverflowError, ValueError, OSError):
            raise DataError(_OUT_OF_RANGE) from None


def time_in_field(value: Any, field: str, logical_type: str = "", zone: tzinfo = UTC) -> int:
    """Return the time in a field such as `visit.start`, in milliseconds since 1970.

    A date or time without a zone is read in the folders' `zone`, so that it is filed as it is written.
    Raises DataError if the field doesn't hold a time, and ConnectError if it holds seconds.
    """
    try:
        for name in field.split("."):
            value = value[name]
        time = _time_of(value, field, logical_type)
        return (time.replace(tzinfo=time.tzinfo or zone) - _EPOCH) // _MS
    except OverflowError:
        raise DataError(_OUT_OF_RANGE) from None
    except (KeyError, TypeError, ValueError):
        raise DataError(
            f"The field {field} must contain a date, a timestamp, milliseconds since 1970, or an ISO 8601 "
            "string."
        ) from None


def _time_of(value: Any, field: str, logical_type: str) -> datetime:
    if not isinstance(value, int) or isinstance(value, bool):
        value = decoders(logical_type).get(type(value), unchanged)(value)
        return parse_iso_timestamp(value.isoformat() if isinstance(value, date) else value)

    time = _EPOCH + wall_ms_of(value, logical_type) * _MS
    known = meaning(logical_type)
    if known.unit_ns is None and value in _LIKELY_SECONDS:
        # Not a DataError, because a tolerant sink would then skip the whole topic.
        raise ConnectError(
            f"The field {field} seems to count seconds, but RecordField expects milliseconds, and would file "
            "the record under 1970. Convert the field with TimestampConverter, target.type=Timestamp and "
            "unix.precision=seconds, or set timestamp.extractor=Record."
        )
    return time.replace(tzinfo=None) if known.is_local else time
