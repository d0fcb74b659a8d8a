"""Maps each PostgreSQL type to the schema and the value that Debezium uses."""

import struct
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import UTC, date, timedelta
from decimal import Decimal
from functools import partial
from typing import Any, Final, NamedTuple

import msgspec

from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.connectors.postgres.values import text_format
from ottla.connect.values.debezium import EPOCH, INFINITIES, NOT_FINITE, time_of_day
from ottla.connect.values.logical_types import BITS, DEBEZIUM_SCHEMAS, meaning


class PgType(NamedTuple):
    """A type from PostgreSQL's catalog. A domain is represented by its base type."""

    name: str
    modifier: int = -1
    """The type modifier, such as the precision, or -1 if the type has no modifier. For `money`, it is the
    number of decimals in the database's locale."""
    labels: list[str] | None = None
    """The labels of an enum type."""
    element: "PgType | None" = None


class UnsupportedValue(ValueError):
    """A codec can't decode a value. The message gives the reason and a remedy, without quoting the value."""


class Codec(NamedTuple):
    """Describes how a column's values are represented in events."""

    schema: Schema
    decode: Callable[[str], Any] = str
    """Decodes the text format. Raises ValueError or ArithmeticError if the schema can't hold the value."""
    zero: str = ""
    """The stand-in value, in text format, for a required field that PostgreSQL doesn't send."""


def named(kind: Type, name: str, **more: Any) -> Schema:
    return Schema(kind, name=f"io.debezium.{name}", version=1, **more)


def _point(text: str) -> dict[str, Any]:
    x, y = map(float, text.strip("()").split(","))
    return {"x": x, "y": y, "wkb": struct.pack("<BIdd", 1, 1, x, y), "srid": None}


def _counted(logical: str, parse: Callable[[str], int], zero: str, *, parsed_as: str) -> Codec:
    """Return the codec for a type that counts a unit of time. `parse` counts the unit of `parsed_as`."""
    divisor = (meaning(logical).unit_ns or 1) // (meaning(parsed_as).unit_ns or 1)
    infinities = {text: number for number, text in INFINITIES.get(logical, {}).items()}

    def count(text: str) -> int:
        return infinities[text] if text in infinities else parse(text) // divisor

    return Codec(DEBEZIUM_SCHEMAS[logical], count if infinities or divisor > 1 else parse, zero)


_STRING = Schema(Type.STRING)
_DOUBLE = Schema(Type.FLOAT64)
_BYTES = Schema(Type.BYTES)
_JSON: Final = DEBEZIUM_SCHEMAS["json"]
_BOOLEAN: Final = Codec(Schema(Type.BOOLEAN), {"t", "true", "1"}.__contains__, "f")
_POINT_FIELDS: Final = {
    "x": _DOUBLE,
    "y": _DOUBLE,
    "wkb": _BYTES.as_optional(),
    "srid": Schema(Type.INT32, optional=True),
}
_VARIABLE_DECIMAL: Final = replace(
    DEBEZIUM_SCHEMAS["decimal"],
    doc="Variable scaled decimal",
    fields={"scale": Schema(Type.INT32), "value": _BYTES},
)
_TEXTS: Final = (
    *("text", "varchar", "bpchar", "char", "name", "citext", "inet", "cidr", "macaddr", "macaddr8"),
    *("int4range", "int8range", "numrange", "daterange", "tsrange", "tstzrange"),
)
_FIXED: Final = {
    **dict.fromkeys(_TEXTS, Codec(_STRING)),
    "bool": _BOOLEAN,
    "int2": Codec(Schema(Type.INT16), int, "0"),
    "int4": Codec(Schema(Type.INT32), int, "0"),
    "int8": Codec(Schema(Type.INT64), int, "0"),
    "oid": Codec(Schema(Type.INT64), int, "0"),
    "float4": Codec(Schema(Type.FLOAT32), float, "0"),
    "float8": Codec(_DOUBLE, float, "0"),
    "json": Codec(_JSON),
    "jsonb": Codec(_JSON),
    "xml": Codec(named(Type.STRING, "data.Xml")),
    "ltree": Codec(named(Type.STRING, "data.Ltree")),
    "tsvector": Codec(named(Type.STRING, "data.Tsvector")),
    "uuid": Codec(DEBEZIUM_SCHEMAS["uuid"], str, "00000000-0000-0000-0000-000000000000"),
    "timetz": Codec(DEBEZIUM_SCHEMAS["zonedtime"], text_format.to_iso_zoned_time, "00:00:00+00"),
    "point": Codec(
        replace(DEBEZIUM_SCHEMAS["point"], doc="Geometry (POINT)", fields=_POINT_FIELDS),
        _point,
        "(0,0)",
    ),
}
_BINARY: Final[dict[str, Callable[[bytes], str]]] = {
    "base64": lambda data: b64encode(data).decode(),
    "base64-url-safe": lambda data: urlsafe_b64encode(data).decode(),
    "hex": bytes.hex,
}


@dataclass(frozen=True, kw_only=True)
class Codecs:
    """Chooses the codec for each type, according to the connector's settings."""

    decimals: str = "precise"
    times: str = "adaptive"
    intervals: str | None = None
    binaries: str = "bytes"
    hstores: str = "json"
    includes_unknown: bool = False

    def of(self, kind: PgType) -> Codec | None:
        """Return the codec for a type, or None if columns of that type are omitted from events."""
        known = self._known(kind)
        return self._binary(str.encode, "") if known is None and self.includes_unknown else known

    def _known(self, kind: PgType) -> Codec | None:
        if kind.element is not None:
            inner = self._known(kind.element)
            if inner is None:
                return None
            schema = Schema(Type.ARRAY, value_schema=inner.schema.as_optional())
            return Codec(schema, partial(text_format.array, element=inner.decode), "{}")
        if kind.labels is not None:
            return Codec(named(Type.STRING, "data.Enum", parameters={"allowed": ",".join(kind.labels)}))

        digits = 6 if kind.modifier < 0 else kind.modifier
        makers: dict[str, Callable[[], Codec]] = {
            "numeric": lambda: self._numeric(kind.modifier),
            "money": lambda: self._money(kind.modifier),
            "bytea": lambda: self._binary(lambda text: bytes.fromhex(text[2:]), r"\x"),
            "date": self._date,
            "time": lambda: self._time(digits),
            "timestamp": lambda: self._timestamp(digits),
            "timestamptz": lambda: _zoned_timestamp(digits),
            "interval": self._interval,
            "hstore": self._hstore,
            "bit": lambda: _bits(kind.modifier),
            "varbit": lambda: _bits(kind.modifier),
        }
        return makers[kind.name]() if kind.name in makers else _FIXED.get(kind.name)

    def _numeric(self, modifier: int) -> Codec:
        if self.decimals == "string":
            return Codec(_STRING, lambda text: NOT_FINITE.get(text, text), "0")
        if self.decimals == "double":
            return Codec(_DOUBLE, float, "0")
        if modifier < 0:
            return Codec(_VARIABLE_DECIMAL, text_format.parse_variable_decimal, "0")

        precision = modifier - 4 >> 16
        scale = ((modifier - 4 & 0x7FF) ^ 0x400) - 0x400
        parameters = {"scale": str(scale), "connect.decimal.precision": str(precision)}
        return Codec(
            replace(decimal_schema(scale), parameters=parameters), text_format.parse_finite_decimal, "0"
        )

    def _money(self, decimals: int) -> Codec:
        schema, decode, _ = (
            Codec(decimal_schema(2), Decimal) if self.decimals == "precise" else self._numeric(-1)
        )

        def amount(text: str) -> Any:
            # The column stores a number of cents, yen or fils, but our session always prints two decimals.
            number = text.replace("$", "").replace(",", "")
            if decimals != 2 and Decimal(number):
                raise UnsupportedValue(
                    f"Capture reads money with two decimals, but the database's lc_monetary has {decimals}. "
                    "Change the column's type to numeric, or use column.exclude.list."
                )
            return decode(number)

        return Codec(schema, amount, "0")

    def _binary(self, decode: Callable[[str], bytes], zero: str) -> Codec:
        if self.binaries == "bytes":
            return Codec(_BYTES, decode, zero)
        encode = _BINARY[self.binaries]
        return Codec(_STRING, lambda text: encode(decode(text)), zero)

    def _date(self) -> Codec:
        if self.times == "connect":
            return Codec(DATE_SCHEMA, date.fromisoformat, "1970-01-01")
        return _counted("date", text_format.days, "1970-01-01", parsed_as="date")

    def _time(self, digits: int) -> Codec:
        if self.times == "connect":
            return Codec(
                TIME_SCHEMA,
                lambda text: time_of_day(timedelta.resolution * text_format.parse_time_us(text)),
                "0",
            )
        logical = "time-ms" if self.times == "adaptive" and digits <= 3 else "time-us"
        return _counted(logical, text_format.parse_time_us, "0", parsed_as="time-us")

    def _timestamp(self, digits: int) -> Codec:
        epoch = EPOCH.replace(tzinfo=UTC)
        zero = str(EPOCH)
        micros = text_format.parse_timestamp_us
        if self.times == "connect":
            return Codec(TIMESTAMP_SCHEMA, lambda text: epoch + timedelta.resolution * micros(text), zero)
        logical = "timestamp-ms" if digits <= 3 else "timestamp-us"
        return _counted(logical, micros, zero, parsed_as="timestamp-us")

    def _interval(self) -> Codec:
        if self.intervals == "string":
            return Codec(DEBEZIUM_SCHEMAS["period"], text_format.to_iso_duration, "PT0S")
        decode = text_format.parse_interval_us if self.intervals else _exact_interval_us
        return Codec(DEBEZIUM_SCHEMAS["duration-us"], decode, "PT0S")

    def _hstore(self) -> Codec:
        if self.hstores == "map":
            return Codec(
                Schema(Type.MAP, key_schema=_STRING, value_schema=_STRING.as_optional()), text_format.hstore
            )
        return Codec(_JSON, lambda text: msgspec.json.encode(text_format.hstore(text)).decode())


def _exact_interval_us(text: str) -> int:
    if {"Y", "M"} & set(text.partition("T")[0]):
        raise UnsupportedValue(
            "Months and years have no fixed number of microseconds. Set interval.handling.mode=string, or "
            "numeric to count a month as 30.4375 days."
        )
    return text_format.parse_interval_us(text)


def _zoned_timestamp(digits: int) -> Codec:
    schema = DEBEZIUM_SCHEMAS["zoned"]
    return Codec(schema, lambda text: text_format.to_iso_zoned_timestamp(text, digits), f"{EPOCH}+00")


def _bits(length: int) -> Codec:
    if length == 1:
        return _BOOLEAN
    schema = replace(BITS, parameters={"length": str(length if length > 0 else 2**31 - 1)})
    return Codec(schema, lambda text: int(text or "0", 2).to_bytes((len(text) + 7) // 8, "little"))
