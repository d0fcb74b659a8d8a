"""Writes a source's records and their offsets together in transactions (KIP-618)."""

import asyncio
from collections.abc import AsyncIterator, Hashable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from operator import itemgetter
from typing import Final, NamedTuple

from ottla.client.dead_letters.requests import Replay
from ottla.connect.api.errors import ConnectError, explain
from ottla.connect.api.records import SourceRecord
from ottla.connect.core.source_offsets import SourceOffset, encode_offset
from ottla.connect.core.submitted_records import OnDurable
from ottla.connect.tasks.source.writer import Outgoing, Parts, SourceWriter, notify_durable
from ottla.protocol.errors import ApiError

_WRITTEN_BYTES_MAX: Final = 33_554_432
_RECORD_BYTES: Final = 250
"""The estimated memory overhead per written record, in addition to its content."""


class TransactionSettings(NamedTuple):
    """Controls where a task's offsets are written, and how often its transactions commit."""

    offsets_topic: str
    is_copied: bool
    """Whether the connector has its own offsets topic.

    If so, offsets are also copied to the workers' topic.
    """
    interval_s: float
    """The commit interval. If 0, a transaction commits as soon as the accepted records are written."""


class TransactionalWriter(SourceWriter):
    """Delivers records exactly once.

    Once Kafka has rejected a record, the record's transaction can only be aborted. The writer therefore keeps
    the records that it has written, and rewrites them in a new transaction, with a dead letter in place of
    the rejected record.
    """

    def __init__(self, parts: Parts, stored: Iterable[SourceOffset], settings: TransactionSettings) -> None:
        super().__init__(parts, stored)
        self._settings = settings
        self._due_s: float | None = None
        """The deadline for ending the open transaction, or None if no transaction is open."""
        self._is_awaited = self._has_refusal = self._is_in_block = self._must_abort = False
        self._blocks = asyncio.Lock()
        self._callbacks: list[OnDurable] = []
        self._written_bytes = self._counted = 0
        """The total size of the first `_counted` records in `_written`."""
        self._uncopied: dict[Hashable, SourceOffset] = {}

    def accept(self, records: Sequence[SourceRecord], on_durable: OnDurable | None = None) -> None:
        self._is_awaited |= on_durable is not None
        super().accept(records, on_durable)

    @property
    def is_in_block(self) -> bool:
        return self._is_in_block

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        async with self._blocks:
            await self.finish()
            self._is_in_block = True
            try:
                yield
            except BaseException:
                self._must_abort = True
                self._inbox.clear()
                self._callbacks.clear()
                self.submitted.roll_back()
                raise
            finally:
                self._is_in_block = False
                self._is_awaited = True
                self._has_work.set()
                self._has_progressed.set()

    def take_offsets(self) -> dict[Hashable, SourceOffset]:
        offsets = self._uncopied
        self._uncopied = {}
        return offsets

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Write replayed records and their receipts in a single transaction."""
        records = [self._replayed(replay.letter) for replay in replays]
        async with self._blocks:  # stay out of transactions that the source may abort
            durable = self._accept_own(records + [self._receipt(replay.receipt) for replay in replays])
            self._is_awaited = True
        await durable.wait()

    async def finish(self) -> None:
        while (self._inbox or self._due_s is not None or self._must_abort) and not self._is_in_block:
            self._is_awaited = True
            self._has_work.set()
            await self._until_progress()

    async def salvage(self) -> None:
        """Do nothing, because the producer aborts the open transaction when it closes."""

    def refuse(self, outgoing: Outgoing, error: Exception) -> None:
        self._has_refusal = True
        super().refuse(outgoing, error)

    async def write(self) -> None:
        try:
            while True:
                with suppress(TimeoutError):
                    async with asyncio.timeout_at(None if self._is_in_block else self._due_s):
                        await self._has_work.wait()
                self._has_work.clear()
                await self._work()
        except ApiError as error:
            raise ConnectError(
                f"The transaction failed: {explain(error)} Another task may have replaced this one, or the "
                "transaction took longer than producer.override.transaction.timeout.ms."
            ) from error

    async def _work(self) -> None:
        now_s = asyncio.get_running_loop().time
        if self._must_abort:
            await self._abort()

        if self._inbox and self._due_s is None:
            self._producer.begin_transaction()
            self._due_s = now_s() + self._settings.interval_s
            self._written = []
        if self._due_s is None:
            return

        was_in_block = self._is_in_block
        await self._write_inbox()
        # If the block just ended, its last records are still in the inbox.
        if was_in_block or self._must_abort:
            return
        if self._is_awaited or now_s() >= self._due_s or self._written_bytes > _WRITTEN_BYTES_MAX:
            await self._commit()

    async def _commit(self) -> None:
        assert self._due_s is not None, "offsets must be committed in the same transaction as their records"
        assert not self._is_in_block, "a source-defined transaction must not be partially committed"
        assert not self._must_abort, "a transaction that the source aborted must not be committed"

        with self._steps.step("a transaction to commit"):
            self._is_awaited = any(outgoing.on_durable is not None for outgoing in self._inbox)
            await self._producer.flush()
            while self._refused:
                await self._handle_refused()
                await self._producer.flush()
            if self._has_refusal:
                await self._write_again()

            self._advance()
            offsets = super().take_offsets()
            topic = self._settings.offsets_topic
            for offset in offsets.values():
                key, value = encode_offset(self._steps.task.connector, offset)
                await self._producer.enqueue(topic, value, key=key)
            await self._producer.commit_transaction()

        self.submitted.mark_stored(offsets)
        if self._settings.is_copied:
            self._uncopied |= offsets

        callbacks = self._callbacks
        self._callbacks = []
        self._end()
        notify_durable(callbacks)

    async def _write_again(self) -> None:
        written = self._written
        self._written = None
        if written is None:
            raise ConnectError(
                "Kafka rejected a record, and its transaction is too large to write again without that "
                f"record. {self.progress.last_error}"
            )

        await self._producer.abort_transaction()
        self._producer.begin_transaction()
        for _, (topic, key, value, headers, partition, timestamp_ms) in sorted(written, key=itemgetter(0)):
            await self._producer.enqueue(
                topic, value, key=key, headers=headers, partition=partition, timestamp_ms=timestamp_ms
            )

    async def _abort(self) -> None:
        if self._due_s is not None:
            with self._steps.step("a transaction to abort"):
                await self._producer.abort_transaction()
        self._refused.clear()
        self._must_abort = False
        self._end()

    def _end(self) -> None:
        self._due_s = self._written = None
        self._written_bytes = self._counted = 0
        self._has_refusal = False
        self._has_progressed.set()

    def _on_acknowledged(self, callbacks: list[OnDurable]) -> None:
        self._callbacks += callbacks
        if self._written is None:
            return

        for _, (_, key, value, headers, _, _) in self._written[self._counted :]:
            self._written_bytes += len(value or b"") + len(key or b"") + _RECORD_BYTES
            if headers:
                self._written_bytes += sum(len(data or b"") + _RECORD_BYTES for _, data in headers)

        self._counted = len(self._written)
        if self._written_bytes > _WRITTEN_BYTES_MAX and self._is_in_block:
            self._written = None
