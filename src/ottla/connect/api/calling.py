"""Calls the methods of a connector, whether they are asynchronous or block."""

import asyncio
from collections.abc import AsyncIterable, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from inspect import isawaitable, iscoroutinefunction
from typing import Any, TypeVar

from ottla.client.runtime.timed_call import run_in_thread
from ottla.connect.api.connector import MaybeAsync, Source
from ottla.connect.api.errors import ConnectError, Retry, explain
from ottla.connect.api.passing import snapshot
from ottla.connect.api.records import SourceRecord

Result = TypeVar("Result")


class UncaughtStopIteration(RuntimeError):
    """A plain method has raised StopIteration, which a future can't hold."""


class Caller:
    """Calls a connector's methods.

    All synchronous methods run in one thread, because libraries such as `sqlite3` require that.
    """

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, "connector")

    async def call(self, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        """Return the result of a method. If the call is cancelled, a plain method still runs to its end.

        An error that does not derive from `Exception`, such as SystemExit, becomes a ConnectError.
        """
        result: Any
        try:
            if iscoroutinefunction(method) or _is_default(method):
                result = method(*arguments)
            else:
                result = await run_in_thread(self._thread, _call_plain, method, arguments)
            final: Result = await result if isawaitable(result) else result
        except BaseException as error:
            if isinstance(error, Exception | GeneratorExit) or _is_cancellation(error):
                raise
            raise ConnectError(explain(error)) from error
        return final

    def close(self) -> None:
        self._thread.shutdown(wait=False, cancel_futures=True)


async def poll_source(source: Source, caller: Caller) -> list[SourceRecord]:
    """Return the records of one `poll`. A plain generator runs in the thread of the plain methods."""
    result: object = await caller.call(source.poll)
    if isinstance(result, list):
        return result
    records: list[SourceRecord] = []
    try:
        if isinstance(result, AsyncIterable):
            collect: Callable[..., MaybeAsync[None]] = _collect_async
            await caller.call(collect, result, records)
        elif isinstance(result, tuple):
            records += result
        elif isinstance(result, Iterable):
            await caller.call(records.extend, map(snapshot, result))
        else:
            raise ConnectError(f"It has returned a {type(result).__name__}. Return a list of records, or [].")
    except Retry:
        # Otherwise keep the records, which the source may not be able to read again. The next poll raises
        # Retry again.
        if not records:
            raise
    return records


async def _collect_async(generator: AsyncIterable[SourceRecord], records: list[SourceRecord]) -> None:
    async for record in generator:
        records.append(snapshot(record))  # noqa: PERF401  # the records before an error count


async def run_source(source: Source, caller: Caller) -> None:
    """Call the source's `run` method.

    If the call is cancelled, a synchronous `run` learns of the cancellation through `source.blocking`.
    """
    try:
        await caller.call(source.run)
    except asyncio.CancelledError:
        source.blocking.stop()
        raise


def _is_default(method: object) -> bool:
    """Return whether a method is inherited from the base class.

    Such methods do not block, and need no thread.
    """
    return getattr(method, "__module__", None) == Source.__module__


def _is_cancellation(error: BaseException) -> bool:
    task = asyncio.current_task()
    return isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling() > 0


def _call_plain(method: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    try:
        return method(*arguments)
    except StopIteration as error:
        raise UncaughtStopIteration().with_traceback(error.__traceback__) from error
    except BaseException as error:
        if isinstance(error, Exception):
            raise
        # The original error would stop the event loop.
        raise ConnectError(explain(error)) from error
