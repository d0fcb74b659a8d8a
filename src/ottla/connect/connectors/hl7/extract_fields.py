"""The transformation that converts an HL7 message to a row."""

import re
from contextlib import suppress
from datetime import UTC, date, datetime
from typing import Final

from ottla import __version__
from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import DATE_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.api.transformation import Transformation
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.time_zones import LocalZone, time_zone
from ottla.schemas.hl7.json_form import as_message
from ottla.schemas.hl7.message import Message, parse_path
from ottla.schemas.hl7.omitted_indexes import misses_segments
from ottla.schemas.hl7.times import parse_dtm

_PRECISIONS: Final = frozenset("YLDHMS")
_REPETITION: Final = re.compile(r"\[\d+\]$")


def _paths(entries: list[str]) -> dict[str, str]:
    """Parse `name:path` entries into a dict, raising ValueError if any of them is invalid."""
    paths = {name.strip(): path.strip() for name, _, path in (entry.partition(":") for entry in entries)}
    if not entries or len(paths) < len(entries) or not all([*paths, *paths.values()]):
        raise ValueError("Give each field a unique name, such as family:PID-5.1,born:PID-7")
    for path in paths.values():
        parse_path(path)
    return paths


class ExtractHl7Fields(Transformation):
    """Replaces an HL7 v2 message with a struct of selected values, for example to load into a table."""

    class_name = "ottla.connect.ExtractHl7Fields"
    plugin_version = __version__
    uses_key = False

    fields: list[str] = setting(check=_paths, importance="HIGH")
    """The values to extract, as `name:path` pairs such as `family:PID-5.1,bed:PV1-3.3`. Empty values and `""`
    become null. If a field has several parts, its path must name one, or all with `.*`. If several
    segments have different values, it must name one, as in `OBX[1]-5`."""
    timestamps: list[str] = setting(default=[])
    """The names in `fields` to convert from HL7 times to timestamps, such as `admitted,discharged`."""
    dates: list[str] = setting(default=[])
    """The names in `fields` to convert to dates, such as `born`. Any time of day or UTC offset is dropped."""
    timezone: str | None = setting(default=None, check=time_zone)
    """The time zone for times without an offset, such as `Europe/Madrid`. Required with `timestamps`."""

    def __post_init__(self) -> None:
        self._paths = _paths(self.fields)
        self._check_time_settings()
        self._zone = LocalZone("timezone", self.timezone)

        schemas = dict.fromkeys(self._paths, Schema(Type.STRING, optional=True))
        schemas |= dict.fromkeys(self.timestamps, TIMESTAMP_SCHEMA.as_optional())
        schemas |= dict.fromkeys(self.dates, DATE_SCHEMA.as_optional())
        self._schema = Schema(Type.STRUCT, fields=schemas)

    def _check_time_settings(self) -> None:
        for key, names in (("timestamps", self.timestamps), ("dates", self.dates)):
            if unknown := [name for name in names if name not in self._paths]:
                raise ConfigException(
                    f"{key} lists {unknown[0]}, which is not in fields. Choose from {', '.join(self._paths)}."
                )
        if both := [name for name in self.timestamps if name in self.dates]:
            raise ConfigException(f"timestamps and dates both list {both[0]}. Remove it from one of them.")
        if self.timestamps and not self.timezone:
            raise ConfigException(
                "Set timezone to the sender's time zone, such as Europe/Madrid. It is required with "
                "timestamps, because HL7 times often have no offset."
            )

    def apply(self, record: Record) -> Record:
        if record.value is None:
            return record

        with as_data_error():
            message = as_message(record.value)
            message.check_whole()
        for name, path in self._paths.items():
            if misses_segments(message, path):
                segment, _, rest = path.partition("-")
                raise DataError(
                    f"The field {name} has different values in several {segment} segments. Write "
                    f"{segment}[1]-{rest} for the first, or split the message with Streams."
                )
            if message.has_other_parts(path) and not self._is_time_with_precision(message, name):
                raise DataError(
                    f"The field {name} has several components or repetitions, and {path} would only keep the "
                    f"first. Write {_REPETITION.sub('', path)}.* for all of them, or {path}.1 for the first."
                )

        row = {name: self._convert(message, name) for name, path in self._paths.items()}
        return record.replace(value=row, value_schema=self._schema)

    def _is_time_with_precision(self, message: Message, name: str) -> bool:
        """Return whether a time's second component is its precision, which only repeats its length."""
        is_time = name in self.timestamps or name in self.dates
        return is_time and message.get(f"{self._paths[name]}.2") in _PRECISIONS

    def _instant(self, message: Message, moment: datetime) -> datetime:
        """Add the zone to a time that lacks one.

        A time in the repeated hour is its first occurrence, unless MSH-7 shows that the message was sent
        during the second, and after that time.
        """
        instant = self._zone.instant(moment)
        if moment.tzinfo is None and self._zone.is_repeated(moment):
            second = instant.replace(fold=1).astimezone(UTC)
            with suppress(ValueError):
                sent = parse_dtm(message.get("MSH-7"))
                if sent.tzinfo and second <= sent and self._zone.is_repeated(self._zone.local(sent)):
                    return second
        return instant

    def _convert(self, message: Message, name: str) -> str | date | None:
        text = message.get(self._paths[name])
        if text in ("", '""'):
            return None

        try:
            if name in self.timestamps:
                return self._instant(message, parse_dtm(text)).astimezone(UTC)
            return parse_dtm(text).date() if name in self.dates else text
        except InvalidValue as error:
            raise error.within(name) from None
        except (ValueError, OverflowError):
            raise DataError(
                f"The field {name} ({self._paths[name]}) is not a valid HL7 date or time. Expected a real "
                "date as YYYYMMDD[HH[MM[SS[.SSSS]]]][+/-ZZZZ]. To keep such values as strings, remove the "
                "field from timestamps or dates."
            ) from None
