"""The `TimestampConverter` transformation."""

from dataclasses import replace
from datetime import UTC, date, datetime, time
from typing import Any, Final, Literal

from ottla.client.runtime.ports import wall_ms
from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.transforms.shared.date_parser import DateParser
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import ReadsFields, require_map, require_struct, with_converted
from ottla.connect.transforms.shared.type_paths import Path, TypesByPath
from ottla.connect.transforms.shared.typed_field import TypedField
from ottla.connect.values.invalid_value import InvalidValue, type_name
from ottla.connect.values.logical_types import logical_type, meaning
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.time_zones import LocalZone, time_zone
from ottla.connect.values.times import timestamp_at, to_ms
from ottla.java.date_format import PatternField, compile_pattern, format_date

_PURPOSE: Final = "converting timestamp formats"
_SCHEMAS: Final = {
    "string": Schema(Type.STRING),
    "unix": Schema(Type.INT64),
    "Date": DATE_SCHEMA,
    "Time": TIME_SCHEMA,
    "Timestamp": TIMESTAMP_SCHEMA,
}
_UTC: Final = LocalZone("timezone", "UTC")
_PER_SECOND: Final = {"seconds": 1, "milliseconds": 10**3, "microseconds": 10**6, "nanoseconds": 10**9}


class TimestampConverter(KeyOrValue, ReadsFields):
    """Converts between strings, Unix times, and the Date, Time and Timestamp types."""

    field: str = setting(default="", importance="HIGH")
    """The field to convert. If empty, the whole key or value is converted."""
    target_type: Literal["string", "unix", "Date", "Time", "Timestamp"] = setting(importance="HIGH")
    """The type to convert to."""
    format: str = ""
    """The pattern for string timestamps, in Java's `SimpleDateFormat` syntax, such as
    `yyyy-MM-dd'T'HH:mm:ss.SSSXXX`. Values must match all of it, and name a time that exists. A field
    whose type is a date or a time is read without the pattern."""
    unix_precision: Literal["nanoseconds", "microseconds", "milliseconds", "seconds"] = setting(
        default="milliseconds", importance="LOW"
    )
    """The unit for Unix times, unless a field's type has its own. Fractions of a millisecond are dropped."""
    timezone: str | None = setting(default=None, check=time_zone)
    """The time zone of dates and times without an offset, such as `Europe/Madrid`. It is needed to convert
    between those and Unix times or Timestamps."""
    two_digit_years_ahead: int | None = setting(default=None, type="INT", at_least=0)
    """How many years in the future a two-digit year can lie, such as 0 for dates of birth. It is needed for a
    year that would otherwise be 2 to 19 years ahead."""

    def __post_init__(self) -> None:
        if self.target_type == "string" and not self.format:
            raise ConfigException(
                "TimestampConverter requires format option to be specified when using string timestamps"
            )

        try:
            self._pattern = compile_pattern(self.format)
        except ValueError as error:
            raise ConfigException(
                "TimestampConverter requires a SimpleDateFormat-compatible pattern for string timestamps: "
                f"{self.format} ({error})"
            ) from None

        self._zone = LocalZone("timezone", self.timezone)
        self._has_offset = any(
            isinstance(part, PatternField) and part.letter in "zZX" for part in self._pattern
        )
        self._is_in_utc = not self._has_offset and "Z" in self._pattern[-1:]  # as in HH:mm'Z'
        self._writes_instant = self.target_type in ("unix", "Timestamp") or (
            self.target_type == "string" and (self._has_offset or self._is_in_utc)
        )

        this_year = timestamp_at(wall_ms()).year
        self._parser = DateParser(
            self._pattern,
            this_year,
            years_ahead=self.two_digit_years_ahead,
            is_date_only=self.target_type == "Date",
        )
        self._path: Path = (self.field,) if self.field else ()
        self._schemas = SchemaCache(self._new_schema)

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        new_schema = schema and self._schemas.get(schema)
        header_type = self.header_types(record).get(self._path)
        if self.field:
            return new_schema, self._with_field(schema, value, header_type)
        return new_schema, self._convert(TypedField.of(value, schema, header_type))

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return (
            {**types, self._path: logical_type(_SCHEMAS[self.target_type])} if self._path in types else types
        )

    def _with_field(self, schema: Schema | None, value: Any, header_type: str | None = None) -> Any:
        if value is None:
            return None
        try:
            if schema is None:
                entries = require_map(value, _PURPOSE)
                field = TypedField.of(entries.get(self.field), None, header_type)
                return with_converted(entries, {self.field: self._convert(field)})
            fields = self.fields_of(schema, value, _PURPOSE)
            if self.field in schema.fields:
                fields[self.field] = self._convert(
                    TypedField.of(fields[self.field], schema.fields[self.field])
                )
        except InvalidValue as error:
            raise error.within(self.field) from None
        return fields

    def _new_schema(self, schema: Schema) -> Schema:
        target = _SCHEMAS[self.target_type]
        if not self.field:
            return replace(target, optional=schema.optional)

        require_struct(schema, {}, _PURPOSE)
        fields = dict(schema.fields)
        if self.field in fields:
            fields[self.field] = replace(target, optional=fields[self.field].optional)
        return replace(schema, fields=fields, default=self._with_field(schema, schema.default))

    def _convert(self, field: TypedField) -> Any:
        schema = field.schema
        if schema and schema.type not in (Type.STRING, Type.INT64) and not meaning(field.logical).is_temporal:
            raise InvalidValue(f"Schema {schema.type} does not correspond to a known timestamp type format")
        if field.value is None:
            return None

        value = field.as_temporal()
        if self.timezone != "UTC":
            self._check_zone(field, value)

        moment = self._to_datetime(value)
        zone = _UTC if isinstance(value, time) else self._zone
        match self.target_type:
            case "unix":
                return _rescaled(to_ms(zone.instant(moment)), 1000, _PER_SECOND[self.unix_precision])
            case "string":
                return format_date(self._pattern, self._for_format(moment, zone))
            case "Date":
                return zone.local(moment).date()
            case "Time":
                return zone.local(moment).time()
        return timestamp_at(to_ms(zone.instant(moment)))

    def _check_zone(self, field: TypedField, value: Any) -> None:
        """Stop if `timezone` can't do what the user expects. An error policy would skip every record."""
        # As a Unix time, a time of day only counts from midnight.
        is_clock = isinstance(value, time) and self.target_type != "unix"
        if is_clock and (value.tzinfo is not None) != self._writes_instant:
            raise ConnectError(
                "A time of day has no date on which a zone could apply, so it can't gain or lose an offset. "
                "Let format have XXX only if the time has an offset, or set timezone=UTC."
            )

        is_local_timestamp = field.family == "timestamp" and meaning(field.logical).is_local
        if is_local_timestamp and self.timezone and not self._writes_instant:
            raise ConnectError(
                "The column has no zone, so timezone would have no effect. If it holds local times, remove "
                "timezone. If it holds UTC, put another TimestampConverter first, with target.type=Timestamp "
                "and timezone=UTC."
            )

    def _for_format(self, moment: datetime, zone: LocalZone) -> datetime:
        if not self._writes_instant:
            return zone.local(moment)
        return zone.instant(moment).astimezone(zone.zone if zone.name and self._has_offset else UTC)

    def _to_datetime(self, value: Any) -> datetime:
        """Return a value to the millisecond: as an instant in UTC, or else as a local time without a zone."""
        moment = timestamp_at(self._to_ms(value))
        if isinstance(value, str):
            is_instant = self._has_offset or self._is_in_utc
        else:
            is_instant = not isinstance(value, date | time) or getattr(value, "tzinfo", None) is not None
        return moment if is_instant else moment.replace(tzinfo=None)

    def _to_ms(self, value: Any) -> int:
        if isinstance(value, datetime) and value.tzinfo is None:
            return to_ms(value.replace(tzinfo=UTC))  # the caller removes this zone again
        if isinstance(value, date | time):
            return to_ms(value)
        if value.__class__ is int:
            return _rescaled(value, _PER_SECOND[self.unix_precision], 1000)

        if not isinstance(value, str):
            raise InvalidValue(
                f"TimestampConverter does not support {type_name(value)} objects as timestamps"
            )
        if not self._pattern:
            raise InvalidValue("The time is a string. Set format to its pattern.")
        try:
            return self._parser.parse(value)
        except ValueError as error:
            raise InvalidValue(
                f"Could not parse timestamp: value does not match pattern ({self.format}). {error}"
            ) from None


def _rescaled(number: int, per_second: int, new_per_second: int) -> int:
    """Convert units like Java's `TimeUnit`, rounding towards zero and clamping to the range of a long."""
    size = abs(number) * new_per_second // per_second
    return max(-size, -(2**63)) if number < 0 else min(size, 2**63 - 1)
