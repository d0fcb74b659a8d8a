"""Converts a field's value into the statement parameter for a column.

`ACCEPTED`, at the end of this module, lists the values that each kind of column accepts. Any other
combination is rejected.
"""

import math
import re
import struct
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import cached_property
from typing import Any, Final

import msgspec

from ottla.connect.api.errors import DataError
from ottla.connect.connectors.sql.column_kinds import Kind, kind_of
from ottla.connect.values.debezium import EPOCH, NOT_FINITE
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.logical_types import Bits, Convert, Point, decoders, from_base64
from ottla.connect.values.numbers import DIGITS_MAX, fits, scale_of
from ottla.connect.values.time_zones import LocalZone
from ottla.java.double import format_double, short_float32
from ottla.schemas.iso_times import parse_iso_time, parse_iso_timestamp

INVALID_VALUE: Final = (ValueError, TypeError, ArithmeticError, KeyError, RecursionError, msgspec.DecodeError)
_JSON: Final = msgspec.json.Encoder(decimal_format="number")
_NOT_FINITE: Final = {theirs: text for text, theirs in NOT_FINITE.items()}
_INFINITE: Final = ("infinity", "-infinity")
_INTEGER_LIMITS: Final = {"SMALLINT": 2**15, "INTEGER": 2**31, "BIGINT": 2**63}
_PLAIN_NUMBER: Final = re.compile(r"[+-]?[0-9]*\.?[0-9]+")
_NANOSECONDS: Final = re.compile(r"[.,][0-9]{6}0*+[1-9]")
_DURATION: Final = re.compile(r"-?P(?:[0-9]+D)?(?:T[0-9.]+S)?")
"""A duration as Ottla's client and the plain form write it."""
_QUOTED: Final = r'"(?:[^"\\]++|\\.)*+"'
_HSTORE: Final = re.compile(rf"(?:{_QUOTED}=>(?:{_QUOTED}|NULL)(?:, (?!$)|$))*+", re.DOTALL)
_REMEDY: Final = "Change the type of the column, or convert the field with a transformation."
_NO_UNIT: Final = (
    "The number's unit is unknown. Use a converter with schemas, send ISO 8601, or specify the unit with "
    "the TimestampConverter transformation."
)


@dataclass(frozen=True, kw_only=True)
class Binding:
    """Pairs a field with the column that it is written to."""

    column: str
    sql_type: Any
    logical_type: str | None
    """The field's logical type, or None if neither a schema nor a header specifies one."""
    is_event: bool
    dialect: str
    zone: LocalZone

    def parameter(self, value: Any) -> Any:
        """Convert a value into the parameter that the driver sends, raising DataError if it doesn't fit."""
        if value is None:
            return None

        try:
            if decode := self._decoders.get(type(value)):
                value = decode(value)
            convert, classes = ACCEPTED[self.kind]
            if isinstance(value, classes):
                parameter = convert(value, self)
                if self._is_too_large and self._is_too_large(parameter):
                    raise InvalidValue("The value is too large. Widen the column.")
                return parameter
            is_temporal = self.kind in ("date", "time", "timestamp", "interval")
            reason = _NO_UNIT if is_temporal and type(value) in _NUMBERS else _REMEDY
        except InvalidValue as error:
            reason = str(error)
        except INVALID_VALUE:
            reason = f"The value is malformed or out of range. {_REMEDY}"

        raise DataError(
            f"A value of type {type(value).__name__} does not fit the column {self.column} of type "
            f"{type(self.sql_type).__name__}. {reason}"
        )

    def reject_rounding(self, is_rounded: object) -> None:
        """Raise InvalidValue if the column would round a typed field.

        Plain JSON is exempt, because it doesn't have a declared precision to preserve.
        """
        if is_rounded and self.logical_type is not None:
            raise InvalidValue("The column would round the value. Give the column more digits.")

    @cached_property
    def kind(self) -> Kind:
        return kind_of(self.sql_type, self.dialect)

    @cached_property
    def element(self) -> "Binding":
        """The binding for the elements of an array."""
        logical = self.logical_type and self.logical_type.replace("[]", "")
        return replace(self, sql_type=self.sql_type.item_type, logical_type=logical)

    @cached_property
    def resolution_us(self) -> int:
        """The smallest time difference that the column can represent."""
        if self.dialect == "mysql":
            return int(10 ** (6 - (self.sql_type.fsp or 0)))
        digits = getattr(self.sql_type, "precision", None)
        return 1 if digits is None else int(10 ** (6 - digits))

    @cached_property
    def _is_too_large(self) -> Callable[[Any], bool] | None:
        """A size check for a PostgreSQL column, because the server's own error doesn't name the column."""
        column = self.sql_type
        name = type(column).__name__
        if self.dialect != "postgresql":
            return None
        if limit := _INTEGER_LIMITS.get(name):
            return lambda number: not -limit <= number < limit
        if name in ("CHAR", "VARCHAR") and column.length:
            return lambda text: len(text.rstrip(" ")) > column.length
        if name == "NUMERIC" and column.precision and column.scale is not None:
            return lambda number: number.is_normal() and number.adjusted() >= column.precision - column.scale
        return None

    @cached_property
    def _decoders(self) -> Mapping[type, Convert]:
        by_type = dict(decoders(self.logical_type or ""))
        if self.kind == "integer":
            by_type.pop(int, None)  # an integer column stores the raw number of days or microseconds
        return by_type


# --- numbers -------------------------------------------------------------------------------------


def _number(value: Any) -> Decimal:
    if isinstance(value, Bits):
        return Decimal(int.from_bytes(value, "little"))
    value = _NOT_FINITE.get(value, value)
    if isinstance(value, str) and ("_" in value or not value.isascii()):  # only Python accepts such numbers
        raise ValueError
    number = Decimal(repr(value) if isinstance(value, float) else value)
    if abs(number.adjusted()) > DIGITS_MAX:  # expanding 1e999999999 would exhaust memory
        raise ValueError
    return number


def _boolean(value: Any, _: Binding) -> bool:
    return {"true": True, "false": False, 1: True, 0: False}[value.lower() if type(value) is str else value]


def _integer(value: Any, _: Binding) -> int:
    if type(value) is int:
        return value
    number = _number(value)
    if int(number) != number:
        raise ValueError
    return int(number)


def _year(value: Any, binding: Binding) -> int:
    year = _integer(value, binding)
    if 0 < year < 100:  # MariaDB would guess the century
        raise ValueError
    return year


def _float(value: Any, binding: Binding) -> float:
    exact = _decimal_with_scale(value, binding)
    number = float(exact)
    if not exact.is_finite():
        return number
    if math.isinf(number):
        raise OverflowError

    if binding.kind == "float64":
        binding.reject_rounding(exact not in (_number(number), number))
        return number

    stored: float = struct.unpack("<f", struct.pack("<f", number))[0]
    binding.reject_rounding(exact not in (_number(short_float32(stored)), _number(stored)))
    return stored


def _decimal_with_scale(value: Any, binding: Binding) -> Decimal:
    """Convert a value to a Decimal, checking that the column has enough digits after the point."""
    number = _number(value)
    scale = getattr(binding.sql_type, "scale", None)
    if not number.is_finite():
        if binding.dialect != "postgresql":
            raise InvalidValue("Only PostgreSQL stores NaN and infinity as numbers. Use a text column.")
    elif scale is not None and (excess := scale_of(number) - scale) > 0:
        binding.reject_rounding(any(number.as_tuple().digits[-excess:]))
    return number


def _decimal(value: Any, binding: Binding) -> Any:
    number = _decimal_with_scale(value, binding)
    if binding.dialect != "sqlite":
        return number

    if fits(number, 64) and int(number) == number:
        return int(number)
    if binding.logical_type is not None and _number(float(number)) != number:
        raise InvalidValue("SQLite would round the number to 15 digits. Use a text column.")
    return float(number)


def _money(value: Any, binding: Binding) -> Any:
    """Convert an amount. PostgreSQL parses a string in its locale, where 12.50 may mean 1250."""
    is_formatted = isinstance(value, str) and not _PLAIN_NUMBER.fullmatch(value)
    return value if is_formatted else _decimal(value, binding)


def _bits(value: Any, binding: Binding) -> int | str:
    length = binding.sql_type.length or 1
    if isinstance(value, str) and not re.fullmatch(f"[01]{{{length}}}", value):
        raise ValueError

    number = int(value, 2) if isinstance(value, str) else _integer(value, binding)
    if not 0 <= number < 1 << length:
        raise ValueError
    return number if binding.dialect == "mysql" else f"{number:0{length}b}"


# --- dates and times -----------------------------------------------------------------------------


def _infinite(text: str, binding: Binding) -> str:
    if binding.dialect == "mysql":
        raise InvalidValue("MariaDB does not support infinite dates. Use a text column.")
    return text


def _date(value: Any, binding: Binding) -> str:
    if value in _INFINITE:
        return _infinite(value, binding)
    if type(value) is date:
        return str(value)
    moment = value if isinstance(value, datetime) else parse_iso_timestamp(str(value))
    if moment.time() != time():
        raise InvalidValue("The column would drop the time of day. Use a timestamp column.")
    return str(moment.date())


def _time(value: Any, binding: Binding) -> str:
    """Convert a time of day.

    Because the value has no date, we use the UTC offset that `db.timezone` had on 1 January 1970.
    """
    if value == "24:00:00":
        return str(value)
    _reject_lost_fraction(value, binding)
    moment = _in_column(datetime.combine(EPOCH, parse_iso_time(str(value))), binding)
    return moment.timetz().isoformat()


def _timestamp(value: Any, binding: Binding) -> str:
    if value in _INFINITE:
        return _infinite(value, binding)
    _reject_lost_fraction(value, binding)
    moment = _in_column(value if isinstance(value, datetime) else parse_iso_timestamp(str(value)), binding)
    if binding.dialect != "postgresql" and moment.tzinfo:
        moment = moment.astimezone(UTC).replace(tzinfo=None)  # the session or the column is in UTC
    return str(moment)


def _in_column(moment: datetime, binding: Binding) -> datetime:
    """Add or remove the time zone to suit the column."""
    binding.reject_rounding(moment.microsecond % binding.resolution_us)
    return binding.zone.instant(moment) if binding.sql_type.timezone else binding.zone.local(moment)


def _reject_lost_fraction(value: Any, binding: Binding) -> None:
    """Check a string for nanoseconds, which parsing it would drop."""
    if isinstance(value, str) and binding.logical_type is not None and _NANOSECONDS.search(value):
        raise InvalidValue("No supported database stores nanoseconds. Use a text column.")


def _interval(value: Any, binding: Binding) -> Any:
    _reject_lost_fraction(value, binding)
    if isinstance(value, str) and _DURATION.fullmatch(value):  # PostgreSQL rejects a sign before the P
        value = msgspec.convert(value, timedelta)
    binding.reject_rounding(isinstance(value, timedelta) and value.microseconds % binding.resolution_us)
    return value


# --- strings, bytes and nested values ------------------------------------------------------------


def _text(value: Any, _: Binding) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, date | time):
        return value.isoformat()
    return _JSON.encode(_for_json(value)).decode().strip('"')


def _binary(value: Any, binding: Binding) -> bytes:
    if isinstance(value, str) and binding.logical_type is not None:
        raise InvalidValue("The string's encoding is unknown. Send bytes, or use a text column.")
    return from_base64(value) if isinstance(value, str) else bytes(value)


def _json(value: Any, binding: Binding) -> str:
    """Convert a value to JSON. A string that came from a database is assumed to be JSON already."""
    if isinstance(value, str) and (binding.is_event or binding.logical_type is not None):
        return value
    return _JSON.encode(_for_json(value)).decode()


def _for_json(value: Any) -> Any:
    """Replace NaN and infinity with strings, since they would otherwise be encoded as null."""
    if isinstance(value, list):
        return list(map(_for_json, value))
    if isinstance(value, dict):
        return {key: _for_json(item) for key, item in value.items()}
    if isinstance(value, float) and not math.isfinite(value):
        return format_double(value)
    return bytes(value) if isinstance(value, Bits) else value


def _hstore(value: Any, binding: Binding) -> str:
    """Convert an hstore.

    We validate the value here, because PostgreSQL's own error would fail the task.
    """
    if isinstance(value, str) and _HSTORE.fullmatch(value):
        return value
    pairs = msgspec.json.decode(value, type=dict) if isinstance(value, str) else value

    def quoted(item: Any) -> str:
        return "NULL" if item is None else '"' + re.sub(r'["\\]', r"\\\g<0>", _text(item, binding)) + '"'

    return ", ".join(f"{quoted(key)}=>{quoted(item)}" for key, item in pairs.items())


def _array(items: list[Any], binding: Binding) -> list[Any]:
    """Convert an array, sending numbers as strings so that PostgreSQL parses them as the column's type."""
    parameters = [(binding if isinstance(item, list) else binding.element).parameter(item) for item in items]
    if binding.element.kind == "money":  # its strings depend on the locale
        return parameters
    return [str(item) if isinstance(item, _NUMBERS) else item for item in parameters]


def _untyped(value: Any, binding: Binding) -> Any:
    if isinstance(value, float) or (isinstance(value, Decimal) and binding.logical_type is None):
        return float(_decimal_with_scale(value, binding))
    return value if isinstance(value, int | bytes) else _text(value, binding)


def _other(value: Any, binding: Binding) -> str:
    """Convert a value to text format. With `include.unknown.datatypes`, CDC sends that text as bytes."""
    if isinstance(value, Point):
        return f"({value['x']},{value['y']})"
    if isinstance(value, Bits):
        raise InvalidValue(
            "The record does not specify the number of bits. Use a column with a fixed number of bits."
        )
    return value.decode() if isinstance(value, bytes) else _text(value, binding)


_NUMBERS: Final = (int, float, Decimal)
_PRINTABLE: Final = (str, *_NUMBERS, date, time, timedelta, list, dict)
ACCEPTED: Final[Mapping[Kind, tuple[Callable[[Any, Binding], Any], tuple[type, ...]]]] = {
    "boolean": (_boolean, (int, str)),
    "integer": (_integer, (*_NUMBERS, str, Bits)),
    "year": (_year, (int, str)),
    "float32": (_float, (*_NUMBERS, str)),
    "float64": (_float, (*_NUMBERS, str)),
    "decimal": (_decimal, (*_NUMBERS, str)),
    "money": (_money, (*_NUMBERS, str)),
    "bits": (_bits, (Bits, int, str)),
    "date": (_date, (date, str)),
    "time": (_time, (time, str)),
    "timestamp": (_timestamp, (date, str)),
    "interval": (_interval, (timedelta, str)),
    "text": (_text, _PRINTABLE),
    "binary": (_binary, (bytes, str)),
    "json": (_json, _PRINTABLE),
    "hstore": (_hstore, (dict, str)),
    "array": (_array, (list,)),
    "untyped": (_untyped, (*_PRINTABLE, bytes)),
    "other": (_other, (str, bytes, list, Point)),
}
"""Maps each kind of column to its conversion function and the classes of decoded value that it accepts.

Remember that in Python, a `bool` is an `int` and a `datetime` is a `date`.
"""
