"""Runs the calls of asynchronous steps."""

import asyncio
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from ottla.streams.pipeline import Call
from ottla.streams.task import Task


async def finish_calls(task: Task) -> float:
    """Run the calls of a task and its later stages, until it has processed all records that it has started.

    Returns the seconds that one record needs for its calls: those of the longest call of each stage.
    """
    pipeline, latency_s = task.pipeline, 0.0
    while pipeline.queue:
        if calls := pipeline.calls():
            latency_s += await _run_calls(calls, pipeline.concurrency)
        task.run_next_stage()
    return latency_s


async def _run_calls(calls: Sequence[Call], concurrency: Mapping[str, int]) -> float:
    """Run calls, those of one key one after the other. Returns the seconds of the longest call."""
    slots = {step: asyncio.Semaphore(limit) for step, limit in concurrency.items()}
    now_s, longest_s = asyncio.get_running_loop().time, 0.0

    async def run(call: Call, previous: asyncio.Task[Any] | None) -> Any:
        nonlocal longest_s
        if previous is not None:
            await asyncio.wait([previous])
        async with slots[call.step]:
            began_s = now_s()
            try:
                return await call.function()
            finally:
                longest_s = max(longest_s, now_s() - began_s)

    last_of_key: dict[str, asyncio.Task[Any]] = {}
    running = []
    for call in calls:
        key = repr(call.key)  # not all keys have a hash
        last_of_key[key] = each = asyncio.create_task(run(call, last_of_key.get(key)))
        call.result = partial(_result_of, each)
        running.append(each)
    await asyncio.gather(*running, return_exceptions=True)
    return longest_s


def _result_of(call: asyncio.Task[Any]) -> Any:
    """Return the result of a call. A cancelled call fails its record, and does not cancel the application."""
    try:
        return call.result()
    except asyncio.CancelledError as error:
        raise RuntimeError("The function of map_values_async was cancelled.") from error
