"""The board's database. It is derived entirely from the events, so it is rebuilt if you delete it."""

import sqlite3
from collections.abc import Iterable
from typing import Any, Final

from hospital.events import (
    Admitted,
    Alert,
    Bill,
    Discharged,
    Dispensed,
    LabResult,
    MovedIn,
    MovedOut,
    OutOfStock,
    Patient,
    Prescribed,
    Pulse,
)
from ottla.client import ConsumerRecord, TopicPartition

PULSES_KEPT_MS: Final = 60_000
_TABLES: Final = """
    PRAGMA secure_delete = ON;
    CREATE TABLE IF NOT EXISTS cluster (id PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS offsets (topic, partition, next, PRIMARY KEY (topic, partition));
    CREATE TABLE IF NOT EXISTS names (patient PRIMARY KEY, name, born);
    CREATE TABLE IF NOT EXISTS stays (admission PRIMARY KEY, patient, bed);
    CREATE TABLE IF NOT EXISTS beds (bed PRIMARY KEY, admission);
    CREATE TABLE IF NOT EXISTS pulses (admission, at_ms, per_minute);
    CREATE TABLE IF NOT EXISTS timeline (admission, id, at_ms, kind, text, PRIMARY KEY (admission, id));
"""


class View:
    """The board's tables.

    Kafka doesn't order events across topics, so the events are stored in separate tables and joined at query
    time.
    """

    def __init__(self, path: str) -> None:
        self._database = sqlite3.connect(path)
        self._database.row_factory = sqlite3.Row
        self._database.executescript(_TABLES)

    def apply(self, records: Iterable[ConsumerRecord[str, Any]]) -> None:
        """Store events and their offsets in one transaction, so that each event is applied exactly once."""
        with self._database:
            for record in records:
                self._apply(record.key, record.value, record.timestamp)
                self._run(
                    "REPLACE INTO offsets VALUES (?, ?, ?)", record.topic, record.partition, record.offset + 1
                )
            self._run("DELETE FROM pulses WHERE at_ms < (SELECT max(at_ms) FROM pulses) - ?", PULSES_KEPT_MS)

    def offsets_in(self, cluster_id: str) -> dict[TopicPartition, tuple[int, str]]:
        """Return the stored offsets, first clearing the view if it predates a cluster restore."""
        with self._database:
            if self._run("SELECT * FROM cluster WHERE id != ?", cluster_id):
                for table in self._run("SELECT name FROM sqlite_master WHERE type = 'table'"):
                    self._run(f"DELETE FROM {table['name']}")  # noqa: S608  # the table names are our own
            self._run("REPLACE INTO cluster VALUES (?)", cluster_id)

        return {
            TopicPartition(row["topic"], row["partition"]): (row["next"], cluster_id)
            for row in self._run("SELECT * FROM offsets")
        }

    def beds(self) -> list[dict[str, Any]]:
        """Return every bed that has ever been used, with its patient's name, pulses and timeline."""
        beds = self._run(
            "SELECT beds.*, patient, name, born FROM beds LEFT JOIN stays USING (admission) "
            "LEFT JOIN names USING (patient) ORDER BY beds.bed"
        )

        for bed in beds:
            bed["pulses"] = self._run(
                "SELECT at_ms, per_minute FROM pulses WHERE admission = ?", bed["admission"]
            )
            bed["timeline"] = self._run(
                "SELECT at_ms, kind, text FROM timeline WHERE admission = ? ORDER BY id != 'admitted', at_ms",
                bed["admission"],
            )
        return beds

    def stays(self) -> dict[str, str]:
        """Return the first bed of every admission, including past ones."""
        return {row["admission"]: row["bed"] for row in self._run("SELECT * FROM stays")}

    def close(self) -> None:
        self._database.close()

    def _apply(self, key: str, event: object, at_ms: int) -> None:
        match event:
            case Patient(name, born):
                self._run("REPLACE INTO names VALUES (?, ?, ?)", key, name, born.isoformat())
            case None:
                self._run("DELETE FROM names WHERE patient = ?", key)
            case Admitted(admission, patient, bed):
                self._run("REPLACE INTO stays VALUES (?, ?, ?)", admission, patient, bed)
                self._run("REPLACE INTO beds VALUES (?, ?)", bed, admission)
            case MovedIn(admission, bed):
                self._run("REPLACE INTO beds VALUES (?, ?)", bed, admission)
            case Discharged(bed=bed) | MovedOut(bed=bed):
                self._run("REPLACE INTO beds VALUES (?, NULL)", bed)
            case Pulse(admission, per_minute):
                self._run("INSERT INTO pulses VALUES (?, ?, ?)", admission, at_ms, per_minute)

        if entry := _timeline_entry(event, at_ms):
            # The laboratory and pharmacy deliver at least once. A duplicate event has the same id, so it
            # replaces the original. This also means that a result corrected back to an earlier value becomes
            # the latest entry again.
            self._run("REPLACE INTO timeline VALUES (?, ?, ?, ?, ?)", *entry[:2], at_ms, *entry[2:])

    def _run(self, statement: str, *values: object) -> list[dict[str, Any]]:
        return [dict(row) for row in self._database.execute(statement, values)]


def _timeline_entry(event: object, at_ms: int) -> tuple[str, str, str, str] | None:
    """Return an event's timeline entry as (admission, id, kind, text), or None if it has none."""
    match event:
        case Admitted(admission, _, bed):
            return admission, "admitted", "admissions", f"Admitted to bed {bed}"
        case MovedIn(admission, bed):
            return admission, f"moved {at_ms}", "admissions", f"Moved to bed {bed}"
        case Alert(admission, kind, text):
            return admission, f"{kind} {at_ms}", kind, text
        case LabResult(admission, test, value, is_abnormal):
            return admission, f"{test} {value}", "laboratory", f"{test}: {value}{', abnormal' * is_abnormal}"
        case Prescribed(prescription, admission, drug):
            return admission, prescription, "admissions", f"Prescribed {drug}"
        case Dispensed(prescription, admission, drug, pharmacy):
            return admission, f"{prescription} dispensed", "pharmacy", f"Dispensed {drug}, by {pharmacy}"
        case OutOfStock(prescription, admission, drug):
            return admission, f"{prescription} refused", "pharmacy", f"Not dispensed: {drug} is out of stock"
        case Bill(admission, cents):
            return admission, "bill", "billing", f"Billed {cents / 100:.2f} €"
    return None
