"""A share group that reads a log, alongside a reference model with one entry per record."""

from random import Random

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.shares.config import DeliverySettings
from ottla.server.core.shares.log_batches import LogBatch
from ottla.server.core.shares.record_state import StateBatch
from ottla.server.core.shares.runs import NO_WRITE
from ottla.server.core.shares.share_partition import (
    Acknowledgement,
    DeadLetters,
    SharePartition,
    StateWrite,
)
from ottla.server.core.shares.state_batches import combine_batches
from tests.support.seeded import Violation, must

SETTINGS = DeliverySettings(
    record_lock_duration_ms=100, delivery_count_limit=4, partition_max_record_locks=30
)
_MEMBERS = ("ann", "bob")
_GAP, _ACCEPT, _RELEASE, _REJECT, _RENEW = range(5)


class DeliveryHistory:
    """A random history. The group must process each record, although writes fail and leaders change."""

    def __init__(self, seed: int, records: int = 60) -> None:
        self.random, self.now_ms, self.end = Random(seed), 0, records
        self.settings = SETTINGS._replace(has_dead_letter_queue=seed % 2 == 1)
        self.copies: list[DeadLetters] = []
        """Records that are being copied to the dead-letter queue."""
        self.copied: set[int] = set()
        self.given_up: set[int] = set()
        """Records that must be copied at last."""
        self.log: list[LogBatch] = []
        at = 0
        while at < records:
            last = min(records, at + self.random.randint(1, 6)) - 1
            if self.random.random() < 0.9:
                self.log.append(LogBatch(at, last))  # the others were removed by compaction
            at = last + 1
        self.partition = SharePartition(0, [], self.settings)
        self.held: dict[int, tuple[str, int]] = {}
        """By offset: the member that has the record, and until when."""
        self.deliveries: dict[int, int] = {}
        self.finished: set[int] = set()
        """Records that must not be delivered again."""
        self.writes: list[tuple[StateWrite, dict[int, int]]] = []
        """Writes without a response, with the acknowledgement of each record."""
        self.stored: list[StateBatch] = []
        self.stored_start = 0

    def run(self) -> None:
        """Take random steps, then process everything that is left."""
        steps = (self.fetch, self.acknowledge, self.answer, self.wait, self.copy, self.leave, self.fail_over)
        for _ in range(150):
            self.random.choices(steps, (12, 8, 8, 3, 3, 1, 1))[0]()
            self.check()
        for _ in range(10_000):
            if self.partition.start_offset >= self.log[-1].last + 1:
                break
            self.fetch()
            self.acknowledge(_ACCEPT)
            self.answer(is_stored=True)
            self.wait()
            self.copy()
            self.check()
        must(self.given_up <= self.copied, "the dead-letter queue gets each record", self.given_up)
        must(self.partition.start_offset > self.log[-1].last, "all records are finished at last")
        for batch in self.log:
            for offset in range(batch.first, batch.last + 1):
                must(offset in self.finished, "no record is skipped", offset)

    def fetch(self) -> None:
        offset = self.partition.next_fetch_offset
        found = [batch for batch in self.log if batch.last >= offset][: self.random.randint(1, 6)]
        if not found or not self.partition.can_acquire:
            return
        member, wanted = self.random.choice(_MEMBERS), self.random.randint(1, 12)
        is_strict = self.random.random() < 0.5
        limit = SETTINGS.partition_max_record_locks + 5
        start, end = self.partition.start_offset, self.partition.end_offset
        got = self.partition.acquire(
            member, found, self.now_ms, max_records=wanted, batch_size=3, is_strict=is_strict
        )
        is_larger = self.partition.end_offset > end
        window = range(start, self.partition.end_offset)
        size = sum(record in window for batch in self.log for record in range(batch.first, batch.last + 1))
        must(not is_larger or size <= limit, "the window is limited", limit)
        count = sum(batch.last - batch.first + 1 for batch in got)
        must(count <= (wanted if is_strict else wanted + 5), "a member gets as many records as it wants", got)
        for batch in got:
            for record in range(batch.first, batch.last + 1):
                self._deliver(record, member, batch.delivery_count)

    def _deliver(self, record: int, member: str, delivery_count: int) -> None:
        must(any(batch.first <= record <= batch.last for batch in self.log), "a gap is not delivered", record)
        must(record not in self.held, "one member has a record at a time", record)
        must(record not in self.finished, "a finished record is not delivered again", record)
        self.deliveries[record] = self.deliveries.get(record, 0) + 1
        must(delivery_count == self.deliveries[record], "deliveries are counted", record, delivery_count)
        must(delivery_count <= SETTINGS.delivery_count_limit, "the number of deliveries is limited", record)
        self.held[record] = (member, self.now_ms + SETTINGS.record_lock_duration_ms)

    def acknowledge(self, type_: int | None = None) -> None:
        """Acknowledge some records of one member, which may have lost them meanwhile."""
        member = self.random.choice(_MEMBERS)
        awaited = {record for _, types in self.writes for record in types}
        records = [
            record
            for record, (owner, _) in sorted(self.held.items())
            if owner == member and record not in awaited
        ]
        if not records:
            return
        first = self.random.choice(records)
        last = first
        while last + 1 in records and self.random.random() < 0.7:
            last += 1
        types = [
            self.random.choice((_GAP, _ACCEPT, _ACCEPT, _RELEASE, _REJECT, _RENEW))
            if type_ is None
            else type_
            for _ in range(first, last + 1)
        ]
        try:
            write = self.partition.acknowledge(member, [Acknowledgement(first, last, types)], self.now_ms)
        except ApiError as error:
            raise Violation(f"a member can acknowledge its records: {error}") from error
        by_record = dict(zip(range(first, last + 1), types, strict=True))
        for record, each in by_record.items():
            if each == _RENEW:
                self.held[record] = (member, self.now_ms + SETTINGS.record_lock_duration_ms)
        final = {record: each for record, each in by_record.items() if each != _RENEW}
        must((write is None) == (not final), "acknowledgements are stored", write)
        if write is not None:
            self.writes.append((write, final))
            self._refuse_again(member, min(final))

    def _refuse_again(self, member: str, record: int) -> None:
        """A record can't be acknowledged twice."""
        try:
            self.partition.acknowledge(member, [Acknowledgement(record, record, [_ACCEPT])], self.now_ms)
        except ApiError as error:
            must(error.code is ErrorCode.INVALID_RECORD_STATE, "the error is INVALID_RECORD_STATE", error)
        else:
            must(False, "a record is acknowledged once", record)

    def answer(self, *, is_stored: bool | None = None) -> None:
        """Deliver the response to the oldest write."""
        if not self.writes:
            return
        write, types = self.writes.pop(0)
        is_stored = self.random.random() < 0.8 if is_stored is None else is_stored
        self.partition.finish_write(write.id, is_stored=is_stored)
        if is_stored:
            self._store(write)
            for record, type_ in types.items():
                self.held.pop(record)
                is_last = self.deliveries[record] >= SETTINGS.delivery_count_limit
                if type_ != _RELEASE or is_last:
                    self.finished.add(record)
                if type_ == _REJECT or (type_ == _RELEASE and is_last):
                    self._give_up(record)
        self._expire()

    def _store(self, write: StateWrite) -> None:
        self.stored_start = max(self.stored_start, write.start_offset)
        self.stored = combine_batches([*self.stored, *write.batches], self.stored_start)

    def wait(self) -> None:
        self.now_ms += self.random.randint(1, 60)
        self._expire()

    def _expire(self) -> None:
        awaited = {record for _, types in self.writes for record in types}
        late = [
            record
            for record, (_, until_ms) in sorted(self.held.items())
            if until_ms <= self.now_ms and record not in awaited
        ]
        deadline_ms = self.partition.next_deadline()
        must(
            (deadline_ms is not None and deadline_ms <= self.now_ms) == bool(late),
            "locks expire in time",
            late,
        )
        write = self.partition.expire_locks(self.now_ms)
        must((write is None) == (not late), "expired locks are stored", late)
        if write is not None:
            must(write.id == NO_WRITE, "an expired lock does not wait for a response")
            self._store(write)
        for record in late:
            del self.held[record]
            if self.deliveries[record] >= SETTINGS.delivery_count_limit:
                self.finished.add(record)
                self._give_up(record)

    def _give_up(self, record: int) -> None:
        if self.settings.has_dead_letter_queue:
            self.given_up.add(record)

    def copy(self) -> None:
        """Finish the oldest copy to the dead-letter queue, and start new ones."""
        self.copies += self.partition.start_dead_letter_copies()
        if not self.copies:
            return
        copy = self.copies.pop(0)
        records = set(range(copy.first, copy.last + 1))
        must(records <= self.given_up, "the dead-letter queue gets only records that were given up", copy)
        self.copied |= records
        write = self.partition.finish_dead_letter_copy(copy.id)
        if write is not None:
            self._store(write)

    def leave(self) -> None:
        """Release the records of one member."""
        member = self.random.choice(_MEMBERS)
        awaited = {record for _, types in self.writes for record in types}
        records = [
            record
            for record, (owner, _) in sorted(self.held.items())
            if owner == member and record not in awaited
        ]
        write = self.partition.release(member)
        must((write is None) == (not records), "all records of a member are released", records)
        if write is not None:
            self.writes.append((write, dict.fromkeys(records, _RELEASE)))

    def fail_over(self) -> None:
        """Another broker becomes leader. Writes without a response are lost."""
        self.writes.clear()
        self.held.clear()
        self.copies.clear()
        self.partition = SharePartition(self.stored_start, self.stored, self.settings)
        counts = {
            record: batch.delivery_count
            for batch in self.stored
            for record in range(batch.first, batch.last + 1)
        }
        self.deliveries = counts

    def _unacknowledged(self, member: str) -> list[int]:
        """Return the records that a member has, without those whose acknowledgement is being stored."""
        awaited = {record for _, types in self.writes for record in types}
        return [
            record
            for record, held in sorted(self.held.items())
            if held[0] == member and record not in awaited
        ]

    def check(self) -> None:
        """Compare the window with the model."""
        window = range(self.partition.start_offset, self.partition.end_offset)
        must(all(record in window for record in self.held), "held records are in the window", self.held)
        for record in range(self.partition.start_offset):
            exists = any(batch.first <= record <= batch.last for batch in self.log)
            must(record in self.finished or not exists, "only finished records leave the window", record)
