"""Runs a store's blocking calls in threads."""

import _thread
import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import Future
from typing import TypeVar

Result = TypeVar("Result")


async def run_in_daemon_thread(work: Callable[[], Result]) -> Result:
    """Run `work` in a new thread.

    If the thread hangs, it doesn't block other work or prevent the process from exiting.
    """
    result: Future[Result] = Future()

    def run() -> None:
        if result.set_running_or_notify_cancel():
            try:
                result.set_result(work())
            except BaseException as error:  # noqa: BLE001  # re-raised in the caller
                result.set_exception(error)

    # Avoid `Thread.start`, which would block the event loop until the new thread is scheduled.
    _thread.start_new_thread(run, ())
    return await asyncio.wrap_future(result)


async def consume_in_thread(
    parts: AsyncIterator[bytes], consume: Callable[[Iterator[bytes]], object]
) -> None:
    """Feed `parts` to `consume` in a thread. If `parts` fails, raise its error, not the consumer's."""
    loop = asyncio.get_running_loop()
    failures: list[Exception] = []

    async def next_part() -> bytes | None:
        try:
            return await anext(parts, None)
        except Exception as error:
            failures.append(error)
            raise

    def pull() -> Iterator[bytes]:
        while (part := asyncio.run_coroutine_threadsafe(next_part(), loop).result()) is not None:
            yield part

    try:
        await run_in_daemon_thread(lambda: consume(pull()))
    except Exception:
        if failures:
            raise failures[0] from None
        raise
