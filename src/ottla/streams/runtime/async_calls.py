"""Runs the calls of asynchronous steps."""

import asyncio
from collections.abc import Awaitable, Mapping, Sequence
from functools import partial
from inspect import isawaitable
from typing import Any

from ottla.streams.tasks.pipeline import Call
from ottla.streams.tasks.task import StreamTask


class CallsTimedOut(Exception):
    """Asynchronous calls timed out and were cancelled. This does not count as a failure of their records."""


async def finish_calls(task: StreamTask, timeout_s: float | None = None) -> float:
    """Run the calls and later stages of a task, until all started records are processed.

    Returns the latency of one record in seconds: the sum of the longest call of each stage. Raises
    CallsTimedOut if the calls of a stage need more than `timeout_s`.
    """
    pipeline = task.pipeline
    latency_s = 0.0
    while pipeline.queue:
        if calls := pipeline.calls():
            try:
                async with asyncio.timeout(timeout_s):
                    latency_s += await _run_calls(calls, pipeline.concurrency, can_skip=task.can_skip_records)
            except TimeoutError:
                raise CallsTimedOut from None
        task.run_next_stage()
    return latency_s


async def _run_calls(calls: Sequence[Call], concurrency: Mapping[str, int], *, can_skip: bool) -> float:
    """Run calls concurrently, but in order for each key.

    Returns the duration of the longest call, in seconds.

    Without `can_skip`, a failed call is fatal, so the calls of later records are cancelled.
    """
    slots = {step: asyncio.Semaphore(limit) for step, limit in concurrency.items()}
    now_s = asyncio.get_running_loop().time
    longest_s = 0.0

    async def run(at: int, call: Call, previous: asyncio.Task[Any] | None) -> Any:
        nonlocal longest_s
        if previous is not None:
            await asyncio.wait([previous])
        async with slots[call.step]:
            began_s = now_s()
            try:
                return await _awaitable(call.function())
            except Exception:
                for later in () if can_skip else running[at + 1 :]:
                    later.cancel()
                raise
            finally:
                longest_s = max(longest_s, now_s() - began_s)

    last_of_key: dict[str, asyncio.Task[Any]] = {}
    running: list[asyncio.Task[Any]] = []
    for at, call in enumerate(calls):
        key = repr(call.key)  # not all keys have a hash
        previous = None if call.key is None else last_of_key.get(key)
        last_of_key[key] = started = asyncio.create_task(run(at, call, previous))
        call.result = partial(_result_of, started)
        running.append(started)
    await asyncio.gather(*running, return_exceptions=True)
    return longest_s


def _awaitable(result: object) -> Awaitable[Any]:
    if not isawaitable(result):
        raise TypeError(
            f"The function of map_values_async has returned a `{type(result).__name__}`, which can't be "
            "awaited. Write it with `async def`, or use `map_values` for a plain function."
        )
    return result


def _result_of(call: asyncio.Task[Any]) -> Any:
    """Return the result of a call.

    If the call was cancelled, its record fails, but the cancellation does not spread to the application.
    """
    try:
        return call.result()
    except asyncio.CancelledError as error:
        raise RuntimeError("The function of map_values_async was cancelled.") from error


def has_running_loop() -> bool:
    """Return whether an event loop runs in this thread."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
