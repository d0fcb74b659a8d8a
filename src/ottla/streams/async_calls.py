"""Runs the calls of asynchronous steps."""

import asyncio
from typing import Any

from ottla.streams.settings import StreamsSettings
from ottla.streams.skipping import run_or_skip
from ottla.streams.task import Call, Task


async def finish_calls(task: Task, settings: StreamsSettings) -> None:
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
                is_skipped = skipped is not None and call.record is skipped
                if not is_skipped and not _finish(task, settings, call, each):
                    skipped = call.record
        finally:
            for each in running:
                each.cancel()


def _finish(task: Task, settings: StreamsSettings, call: Call, done: asyncio.Task[Any]) -> bool:
    """Continue with the result of a call. Returns False if its record is skipped."""
    if settings.can_skip_records and call.record is not None:
        return run_or_skip(task, settings, lambda _: task.finish(call, done.result), call.record)
    task.finish(call, done.result)
    return True


async def _run(call: Call, previous: asyncio.Task[Any] | None) -> Any:
    if previous is not None:
        await asyncio.wait([previous])
    return await call.function()
