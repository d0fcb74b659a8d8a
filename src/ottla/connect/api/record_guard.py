"""Validates and copies the records that a source passes to its task."""

import asyncio
from collections.abc import Callable, Coroutine, Mapping
from copy import deepcopy
from dataclasses import is_dataclass
from math import isfinite
from typing import Any, Final

from ottla.connect.api.blocking import running_loop
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.task import SourceTask

POSITIONS: Final = "A source partition or offset must map strings to strings, numbers, booleans or None."
_POSITIONS_LENGTH_MAX: Final = 150_000
"""The limit on the combined length of a source partition and its offset.

The limit ensures that their escaped JSON fits in a record.
"""
_SCALARS: Final = frozenset((str, bytes, int, float, bool, type(None)))


class GuardedTask:
    """A `SourceTask` proxy that rejects calls from other threads.

    Such calls could hang or lose records.
    """

    def __init__(self, task: SourceTask, loop: asyncio.AbstractEventLoop | None) -> None:
        self._task = task
        self._loop = loop

    def __getattr__(self, name: str) -> Any:
        return getattr(self._task, name)

    def enqueue(
        self, record: SourceRecord, on_durable: Callable[[], object] | None = None
    ) -> Coroutine[Any, Any, None]:
        self._check_thread()
        return self._task.enqueue(snapshot(record), on_durable)

    def send(self, record: SourceRecord) -> Coroutine[Any, Any, None]:
        self._check_thread()
        return self._task.send(record)

    def offer(self, record: SourceRecord) -> Coroutine[Any, Any, bool]:
        self._check_thread()
        return self._task.offer(record)

    def advance(self, partition: Position, offset: Position | None) -> Coroutine[Any, Any, None]:
        self._check_thread()
        return self._task.advance(partition, offset)

    def _check_thread(self) -> None:
        if self._loop is not None and running_loop() is not self._loop:
            raise ConnectError("In a plain method or a thread, use `self.blocking` instead of `self.task`.")


def check_positions(*positions: Position | None) -> None:
    """Raise ConnectError if a source partition or a source offset can't be stored."""
    length = 0
    for position in positions:
        if not isinstance(position, Mapping | None):
            raise ConnectError(POSITIONS)
        for name, value in (position or {}).items():
            if not isinstance(name, str) or not isinstance(value, str | int | float | None):
                raise ConnectError(f"{POSITIONS} The field {name} has type {type(value).__name__}.")
            if isinstance(value, float) and not isfinite(value):
                raise ConnectError(f"{POSITIONS} The field {name} is not a finite number.")
            if isinstance(value, str) and (length := length + len(value)) > _POSITIONS_LENGTH_MAX:
                raise ConnectError(
                    f"A source offset and its partition together exceed {_POSITIONS_LENGTH_MAX} characters."
                )


def snapshot(record: SourceRecord) -> SourceRecord:
    """Return a copy of a record, so that the source can reuse its dicts and buffers."""
    if not isinstance(record, SourceRecord):  # the task will reject it later
        return record

    try:
        return record.replace(
            value=_copy(record.value),
            key=_copy(record.key),
            headers=_copy(record.headers),
            source_partition=_copy(record.source_partition),
            source_offset=_copy(record.source_offset),
        )
    except (RecursionError, TypeError):  # let the converter decide whether the value is valid
        return record


def _copy(value: Any) -> Any:
    kind = type(value)
    if kind in _SCALARS:
        return value
    if kind is dict:
        return {key: item if type(item) in _SCALARS else _copy(item) for key, item in value.items()}
    if kind is list:
        return [_copy(item) for item in value]
    return (
        deepcopy(value) if isinstance(value, dict | list | set | bytearray) or is_dataclass(value) else value
    )
