"""Publishes the records that a reader is blocked on."""

from collections.abc import Callable, Sequence
from typing import Final

from ottla.client.core.health import NO_OFFSET, WaitingRecord
from ottla.client.dead_letters.reader_entries import REPORT_LIFETIME_MS, Entry, SkipRequest, WaitReport
from ottla.client.dead_letters.states import StateRecord, StateTopic
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.ids import TopicPartition

_RENEWAL_MS: Final = REPORT_LIFETIME_MS // 4


class WaitReporter:
    """Publishes one process's wait reports. It doesn't contact the cluster unless a record is waiting."""

    def __init__(self, states: StateTopic, reader: str, skip: Callable[[TopicPartition, int], None]) -> None:
        self._states = states
        self._reader = reader
        self._skip = skip
        self._published: dict[str, WaitReport] = {}

    async def update(self, waiting: Sequence[WaitingRecord]) -> None:
        """Publish any changed reports, and deliver the skips that refer to a report. Raises KafkaError."""
        if not (waiting or self._published):
            return

        states = self._states
        await states.read_to_end()
        now_ms = wall_ms()
        reports = (WaitReport(self._reader, record, now_ms) for record in waiting)
        current = {report.key: report for report in reports}

        for key, report in current.items():
            # A position without an offset doesn't identify a record, so the skip only applies to the
            # particular wait that the operator saw.
            request = states.entries.of(SkipRequest).get(key) if report.record.offset == NO_OFFSET else None
            if request and report.record.since_ms <= request.at_ms:
                self._skip(report.record.partition, report.record.offset)

        changes = [states.entry(report) for report in current.values() if self._has_changed(report)]
        changes += self._withdrawals(current, now_ms)
        self._published |= current  # a write that fails may still take effect
        if changes:
            await states.write(changes)
        self._published = current

    def _has_changed(self, report: WaitReport) -> bool:
        stored = self._states.entries.of(WaitReport).get(report.key)
        if stored is None or report.at_ms - stored.at_ms >= _RENEWAL_MS:
            return True
        # Ignore `since_ms`, which is computed from two clocks and so jitters slightly.
        return stored.record != report.record._replace(since_ms=stored.record.since_ms)

    def _withdrawals(self, current: dict[str, WaitReport], now_ms: int) -> list[StateRecord]:
        """Return tombstones for finished reports, and for reports left behind by stopped processes."""
        stored = self._states.entries.of(WaitReport)
        expired = {
            key: report
            for key, report in stored.items()
            if report.reader == self._reader and report.has_expired(now_ms)
        }

        ended = {key: report for key, report in (expired | self._published).items() if key not in current}
        skips = [skip for skip in self._states.entries.skips(self._reader) if skip.offset == NO_OFFSET]
        entries: list[Entry] = [
            *ended.values(),
            *(skip for skip in skips if skip.key not in stored or skip.key in ended),
        ]
        return list(map(self._states.tombstone_for, entries))
