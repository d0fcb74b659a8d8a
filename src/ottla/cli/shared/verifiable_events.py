"""Prints the events of verifiable clients as JSON, one per line."""

import asyncio
import json
import signal
import sys
from collections.abc import Awaitable, Iterable
from typing import TypeVar

from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.loop.clock import Clock

Result = TypeVar("Result")


def emit(name: str, **fields: object) -> None:
    """Print an event immediately, because the test waits for it."""
    event = {"timestamp": Clock().now().wall_ms, "name": name, **fields}
    sys.stdout.write(json.dumps(event, separators=(",", ":"), ensure_ascii=False) + "\n")
    sys.stdout.flush()


def named(partitions: Iterable[TopicPartition]) -> list[dict[str, object]]:
    return [{"topic": each.topic, "partition": each.partition} for each in partitions]


def stop_event() -> asyncio.Event:
    """Return an event that SIGTERM and SIGINT set."""
    stop, loop = asyncio.Event(), asyncio.get_running_loop()
    for each in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(each, stop.set)
    return stop


async def until_stopped(result: Awaitable[Result], stop: asyncio.Event) -> Result | None:
    """Wait for a result, or return None after a stop signal."""
    waiting, stopped = asyncio.ensure_future(result), asyncio.ensure_future(stop.wait())
    await asyncio.wait((waiting, stopped), return_when=asyncio.FIRST_COMPLETED)
    stopped.cancel()
    if waiting.done():
        return waiting.result()
    waiting.cancel()
    return None


def text(field: bytes | None) -> str | None:
    """Decode the key or value of a record."""
    return None if field is None else field.decode(errors="replace")
