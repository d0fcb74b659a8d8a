"""Invokes a source's `poll` and `run` methods. Shared by real tasks and the test driver."""

import asyncio
from collections.abc import AsyncIterable, Callable, Iterable

from ottla.connect.api.calling import Caller
from ottla.connect.api.connector import MaybeAsync, SelfReconnecting, Source
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.record_guard import snapshot
from ottla.connect.api.records import SourceRecord


class SourceCalls:
    """Fetches records from a source, and tracks whether its connection may be broken."""

    def __init__(self, source: Source, caller: Caller) -> None:
        self._source = source
        self._caller = caller
        holds_records = type(source).drain is not Source.drain
        self._is_reopened = not holds_records and not isinstance(source, SelfReconnecting)
        self.needs_reopening = False
        """Whether the source must be closed and reopened before the next call. The caller resets this
        flag."""

    async def poll(self) -> list[SourceRecord]:
        """Poll once and return the records. A synchronous generator runs in the connector's thread."""
        records: list[SourceRecord] = []
        try:
            result: object = await self._caller.call(self._source.poll)
            if isinstance(result, list):
                return result
            if isinstance(result, AsyncIterable):
                collect: Callable[..., MaybeAsync[None]] = _collect_async
                await self._caller.call(collect, result, records)
            elif isinstance(result, tuple):
                records += result
            elif isinstance(result, Iterable):
                await self._caller.call(records.extend, map(snapshot, result))
            else:
                raise ConnectError(
                    f"It returned a value of type {type(result).__name__}. Return a list of records, or []."
                )
        except Exception as error:
            self.needs_reopening = self._is_reopened
            # Keep any records yielded before an outage, because the source may not be able to read them
            # again.
            if not (records and isinstance(error, Retry)):
                raise

        return records

    async def run(self) -> None:
        """Call the source's `run`. A synchronous `run` is told of cancellation through `source.blocking`."""
        try:
            await self._caller.call(self._source.run)
        except asyncio.CancelledError:
            self._source.blocking.stop()
            raise
        except Exception:
            self.needs_reopening = self._is_reopened
            raise


async def _collect_async(generator: AsyncIterable[SourceRecord], records: list[SourceRecord]) -> None:
    async for record in generator:
        records.append(snapshot(record))  # noqa: PERF401  # keep the records yielded before an error
