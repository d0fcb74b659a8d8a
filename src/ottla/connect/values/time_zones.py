"""Converts between local times and instants, in a time zone that the user must choose."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from functools import cached_property
from zoneinfo import ZoneInfo

from ottla.connect.api.errors import ConnectError
from ottla.connect.values.invalid_value import InvalidValue


def time_zone(name: str) -> tzinfo:
    """Look up a time zone by name, raising ValueError if it is unknown."""
    try:
        return UTC if name == "UTC" else ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise ValueError("Use the name of a time zone, such as UTC or Europe/Madrid") from None


@dataclass(frozen=True)
class LocalZone:
    """The zone in the setting `key`. If `name` is None, the first value that needs it stops the task."""

    key: str
    name: str | None

    @cached_property
    def zone(self) -> tzinfo:
        if self.name is None:
            # A DataError would let an error policy skip every record.
            raise ConnectError(
                f"A time without a zone must be converted. Set {self.key} to the zone of such times, for "
                "example Europe/Madrid or UTC."
            )
        return time_zone(self.name)

    def instant(self, moment: datetime) -> datetime:
        """Add the zone to a time that lacks one. In a repeated hour, that gives the first occurrence."""
        if moment.tzinfo is not None:
            return moment
        moment = moment.replace(tzinfo=self.zone)
        if _clock_change_s(moment) > 0:
            raise InvalidValue(f"The time doesn't exist in {self.name}, because the clocks skip that hour.")
        return moment

    def local(self, moment: datetime) -> datetime:
        """Remove the zone from a time that has one."""
        try:
            return moment if moment.tzinfo is None else moment.astimezone(self.zone).replace(tzinfo=None)
        except OverflowError:
            raise InvalidValue("The date is outside the years 1 to 9999.") from None

    def is_repeated(self, local: datetime) -> bool:
        """Return whether a local time occurs twice, because the clocks go back."""
        return _clock_change_s(local.replace(tzinfo=self.zone)) < 0


def _clock_change_s(moment: datetime) -> float:
    """Return by how much the clocks move around a local time, which is 0 unless it is skipped or repeated."""
    before, after = (moment.replace(fold=fold).utcoffset() or timedelta() for fold in (0, 1))
    return (after - before).total_seconds()
