"""Converts row changes into Debezium-style change events."""

from collections.abc import Collection
from typing import Any, Final

import msgspec

from ottla import __version__
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Header, Position, SourceRecord
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.postgres.values.pgoutput import UNCHANGED, Origin, TableChange
from ottla.connect.connectors.postgres.values.tables import Table
from ottla.connect.connectors.postgres.values.types import named

_STRING: Final = Schema(Type.STRING)
_HEARTBEAT: Final = named(Type.STRUCT, "connector.common.Heartbeat", fields={"ts_ms": Schema(Type.INT64)})
_SERVER: Final = named(Type.STRUCT, "connector.common.ServerNameKey", fields={"serverName": _STRING})


class Place(msgspec.Struct, frozen=True):
    """Where in the WAL a change was made, and when it was committed."""

    lsn: int
    xid: int
    committed_us: int
    previous_commit_lsn: int | None = None
    origin: Origin | None = None
    snapshot: str = "false"
    timestamp_ms: int | None = None
    """The records' timestamp. Unlike `committed_us`, it never goes back, and is never in the future."""


class Events:
    """Builds change events, with the settings that apply to all tables."""

    def __init__(
        self, *, prefix: str, database: str, has_tombstones: bool, has_context: bool, skipped: Collection[str]
    ) -> None:
        self._prefix = prefix
        self._database = database
        self._has_tombstones = has_tombstones
        self._skipped = skipped
        self.partition: Position = {"server": prefix}
        self.now_us = 0
        self.tables: dict[str, Table] = {}
        """For each topic, the table whose change was most recently written to it."""

        context = {"connectorLogicalName": prefix, "taskId": "0", "connectorName": "postgresql"}
        headers = (Header(f"__debezium.context.{name}", text, _STRING) for name, text in context.items())
        self._headers = tuple(headers) if has_context else ()

    def of(
        self,
        table: Table,
        change: TableChange,
        place: Place,
        offset: Position | None,
        ops: Collection[str] = "rcudt",
    ) -> list[SourceRecord]:
        """Build the records for a change. Only the last record carries the offset.

        Args:
            ops: The kinds of event to build. A key change consists of a `d` event and a `c` event.
        """
        if change.op in self._skipped:
            return []

        self.tables[table.topic] = table
        try:
            return self._records(table, change, place, offset, ops)
        except DataError as error:
            before, after = table.texts(change.old), table.texts(change.new)
            texts = msgspec.json.encode({"op": change.op, "before": before, "after": after}, enc_hook=_null)
            where = {"source_partition": self.partition, "source_offset": offset}
            return [SourceRecord(topic=table.topic, value=texts, rejection=str(error), **where)]  # type: ignore[arg-type]

    def heartbeat(self, offset: Position) -> SourceRecord:
        return SourceRecord(
            topic=f"__debezium-heartbeat.{self._prefix}",
            key={"serverName": self._prefix},
            key_schema=_SERVER,
            value={"ts_ms": self.now_us // 1000},
            value_schema=_HEARTBEAT,
            source_partition=self.partition,
            source_offset=offset,
        )

    def _records(
        self, table: Table, change: TableChange, place: Place, offset: Position | None, ops: Collection[str]
    ) -> list[SourceRecord]:
        op, old, new = change.op, change.old, change.new
        is_full = table.relation.identity == "f"
        before = None if old is None else table.values(old, table.fields, is_partial=not is_full)
        after = None if new is None else table.values(new, table.fields)
        old_key = table.values(old, table.key, is_partial=True) if old and table.has_old_keys else None
        key = table.values(new, table.key) if new and table.key else old_key

        steps: list[tuple[str, Any, Any, Any, tuple[Header, ...]]]
        if op == "u" and old_key is not None and old_key != key:
            steps = [
                ("d", old_key, before, None, (Header("__debezium.newkey", key, table.key_schema),)),
                ("c", key, None, after, (Header("__debezium.oldkey", old_key, table.key_schema),)),
            ]
        else:
            steps = [(op, key, before if is_full or op == "d" else None, after, ())]

        records = []
        for op, key, before, after, headers in steps:
            if op in ops:
                record = SourceRecord(
                    topic=table.topic,
                    key=key,
                    key_schema=None if key is None else table.key_schema,
                    value=self._envelope(table, op, before, after, place),
                    value_schema=table.envelope_for(before, after),
                    timestamp_ms=place.timestamp_ms,
                    headers=headers + self._headers,
                    source_partition=self.partition,
                    is_topic_from_sender=True,  # the topic comes from a table name that users choose
                )
                records.append(record)
                if op == "d" and self._has_tombstones and (key or not table.key):
                    records.append(record.replace(value=None, value_schema=None))

        if records and offset is not None:
            records[-1] = msgspec.structs.replace(records[-1], source_offset=offset)
        return records

    def _envelope(self, table: Table, op: str, before: Any, after: Any, place: Place) -> dict[str, Any]:
        lsn = place.lsn
        committed_us = place.committed_us
        previous = place.previous_commit_lsn
        origin = place.origin

        source = {
            "version": __version__,
            "connector": "postgresql",
            "name": self._prefix,
            "ts_ms": committed_us // 1000,
            "snapshot": place.snapshot,
            "db": self._database,
            "sequence": f'[null,"{lsn}"]' if previous is None else f'["{previous}","{lsn}"]',
            "ts_us": committed_us,
            "ts_ns": committed_us * 1000,
            "schema": table.relation.schema,
            "table": table.relation.name,
            "txId": place.xid,
            "lsn": lsn,
            "xmin": None,
            "origin": origin and origin.name,
            "origin_lsn": origin and origin.lsn,
        }
        return {
            "before": before,
            "after": after,
            "source": source,
            "transaction": None,
            "op": op,
            "ts_ms": self.now_us // 1000,
            "ts_us": self.now_us,
            "ts_ns": self.now_us * 1000,
        }


def completed(change: TableChange) -> TableChange:
    """Return an update with its unchanged large (TOAST) values filled in from the old row."""
    old, new = change.old, change.new
    if old is None or new is None or UNCHANGED not in new:
        return change
    pairs = zip(old, new, strict=True)
    filled = [was if now is UNCHANGED and was is not None else now for was, now in pairs]
    return TableChange(change.op, change.oid, old, filled)


def _null(_: object) -> None:
    return None
