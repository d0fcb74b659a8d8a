"""Runs the calls of asynchronous steps."""

import asyncio
from typing import Any

from ottla.streams.results import Call
from ottla.streams.task import Task


async def finish_calls(task: Task) -> None:
    """Run all calls of a task, and continue with their results in the order of the records.

    Calls for the same key run one after the other. Records whose calls fail can be skipped.
    """
    while calls := task.take_calls():
        last_of_key: dict[str, asyncio.Task[Any]] = {}
        running, skipped = [], None
        for call in calls:
            key = repr(call.key)  # not all keys have a hash
            last_of_key[key] = each = asyncio.create_task(_run(call, last_of_key.get(key)))
            running.append(each)
        try:
            for call, each in zip(calls, running, strict=True):
                await asyncio.gather(each, return_exceptions=True)
                if call.record is not skipped and not task.finish(call, each.result):
                    skipped = call.record
        finally:
            for each in running:
                each.cancel()


async def _run(call: Call, previous: asyncio.Task[Any] | None) -> Any:
    if previous is not None:
        await asyncio.wait([previous])
    return await call.function()
