"""The order in which the source reads rows, and the offsets that mark positions in that order."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

import sqlalchemy as sa

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position
from ottla.connect.connectors.sql.tables import find_column
from ottla.connect.values.debezium import EPOCH
from ottla.connect.values.time_zones import LocalZone
from ottla.schemas.iso_times import parse_iso_timestamp

Condition = sa.ColumnElement[bool]


class Order:
    """Sorts one table's rows by a timestamp, an id, or both.

    A timestamp without a time zone is stored in the offset as if it were UTC, which preserves the sort order.

    Args:
        columns: Each column's SQLAlchemy type, or None if it is unknown.
    """

    def __init__(
        self, dialect: str, columns: Mapping[str, Any], timestamps: Sequence[str], id_name: str | None
    ) -> None:
        self._is_text = dialect == "sqlite"
        self.timestamp_names = [_resolve_column(name, columns, sa.DateTime, dialect) for name in timestamps]
        self.id_name = id_name and _resolve_column(id_name, columns, (sa.Integer, sa.Numeric), dialect)
        self._has_zone = any(getattr(columns[name], "timezone", False) for name in self.timestamp_names)

        self.terms: list[sa.ColumnElement[Any]] = []
        if timestamps:
            first, *others = map(_column, self.timestamp_names)
            self._stored = sa.func.coalesce(first, *others) if others else first
            self.terms.append(
                sa.func.strftime("%Y-%m-%d %H:%M:%f", self._stored) if self._is_text else self._stored
            )
        if self.id_name:
            self.terms.append(_column(self.id_name))

    def after(self, offset: Position) -> list[Condition]:
        """Return the SQL conditions that select the rows after an offset."""
        last_id = offset.get("incrementing") if self.id_name else None
        if not self.timestamp_names:
            return [self.terms[0].is_not(None) if last_id is None else self.terms[0] > last_id]

        last = self._parameter(_timestamp_of(offset))
        if last_id is None:
            return [self.terms[0] > last]
        return [self.terms[0] >= last, sa.or_(self.terms[0] > last, self.terms[1] > last_id)]

    def not_later_than(self, moment: datetime, zone: LocalZone) -> Condition:
        return self.terms[0] <= self._parameter(self._settled(moment, zone))

    def is_ambiguous(self, moment: datetime, zone: LocalZone) -> bool:
        """Return whether the column's time at this moment occurs twice, because the clocks go back."""
        return not self._has_zone and zone.is_repeated(zone.local(moment))

    def _settled(self, moment: datetime, zone: LocalZone) -> datetime:
        """Return the column's latest time that no row written after `moment` can have."""
        if self._has_zone:
            return moment.astimezone(UTC)
        local = zone.local(moment)
        while not local.fold and zone.is_repeated(local):  # this hour will come again
            local = local.replace(second=0, microsecond=0) - timedelta.resolution
        return local

    def up_to(self, position: Any) -> Condition:
        """Return the SQL condition for the rows whose first sort term is at most `position`."""
        return self.terms[0] <= sa.literal(position, sa.types.NullType())

    def unreadable(self) -> Condition | None:
        """Return the condition for rows with a malformed timestamp, which SQLite's loose typing allows."""
        if not (self._is_text and self.timestamp_names):
            return None
        return sa.and_(self._stored.is_not(None), self.terms[0].is_(None))

    def offset(self, values: Sequence[Any]) -> Position:
        """Build the offset from a row's values for `terms`."""
        offset = {"incrementing": self._id(values[-1])} if self.id_name and values[-1] is not None else {}
        if self.timestamp_names:
            moment = parse_iso_timestamp(values[0]) if self._is_text else values[0]
            offset |= _offset_of(moment.astimezone(UTC) if moment.tzinfo else moment)
        return offset

    def offset_at(self, moment: datetime, zone: LocalZone) -> Position:
        return _offset_of(self._settled(moment, zone))

    def _id(self, value: Any) -> int:
        try:
            if value == (whole := int(value)):
                return whole
        except (ValueError, ArithmeticError):  # `suppress` would cost more than the rest of a row's offset
            pass
        raise ConnectError(f"Each {self.id_name} must be an integer. Check incrementing.column.name.")

    def _parameter(self, moment: datetime) -> sa.BindParameter[Any]:
        moment = moment.replace(tzinfo=UTC if self._has_zone and not self._is_text else None)
        value = moment.isoformat(" ", "milliseconds") if self._is_text else moment
        return sa.literal(value, sa.types.NullType())


def _offset_of(moment: datetime) -> dict[str, int]:
    since_1970 = moment.replace(tzinfo=None) - EPOCH
    return {
        "timestamp": since_1970 // timedelta(milliseconds=1),
        "timestamp_nanos": moment.microsecond * 1000,
    }


def _timestamp_of(offset: Position) -> datetime:
    if "timestamp" not in offset:
        return datetime.min  # noqa: DTZ901
    moment = EPOCH + timedelta(milliseconds=offset["timestamp"])
    return moment.replace(microsecond=offset.get("timestamp_nanos", moment.microsecond * 1000) // 1000)


def _column(name: str) -> sa.ColumnClause[Any]:
    return sa.column(sa.quoted_name(name, quote=True))


def _resolve_column(name: str, columns: Mapping[str, Any], kinds: Any, dialect: str) -> str:
    actual_name = find_column(name, columns)
    is_timestamp = kinds is sa.DateTime
    key = "timestamp.column.name" if is_timestamp else "incrementing.column.name"
    if actual_name is None:
        raise ConnectError(f"There is no column {name}. Check {key}.")

    column = columns[actual_name]
    if column is None or (is_timestamp and dialect == "sqlite"):
        return actual_name
    if not isinstance(column, kinds) or getattr(column, "scale", None):
        raise ConnectError(
            f"The column {name} must contain {'timestamps' if is_timestamp else 'integers'}. Check {key}."
        )
    return actual_name
