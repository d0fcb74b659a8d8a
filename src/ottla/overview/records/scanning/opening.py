"""Opens a cursor on a topic, and extends a live reader's cursor as new records arrive."""

import asyncio
from typing import Final, NamedTuple

from ottla.client.core.admin.offsets import EARLIEST, LATEST, MAX_TIMESTAMP
from ottla.client.runtime.ports import wall_ms
from ottla.overview.records.scanning.cursor import Cursor, Range, ReadRefused
from ottla.overview.records.scanning.leaders import Leaders, unavailable_notices
from ottla.overview.text import Text

LEFT_OUT: Final = Text("Messages arrive faster than they can be shown, so some are skipped.")
_HELD_BACK: Final = Text(
    "Newer messages are waiting on an open transaction. Include uncommitted ones to see them."
)
_POLL_S: Final = 0.05


class Selection(NamedTuple):
    """Which records to read, and in which order."""

    is_backwards: bool = True
    partition: int | None = None
    offset: int | None = None
    """The lowest offset to read in each partition."""
    since_ms: int | None = None
    is_committed_only: bool = True
    """Whether to skip aborted and open transactions, like a `read_committed` consumer."""


class LogEnds(NamedTuple):
    """A topic's high watermarks when a read began. The read should cover every record below them."""

    offsets: dict[int, int]
    time_ms: int
    deadline_s: float
    """The event loop time until which to wait for transactions that are open below these offsets."""


async def fetch_log_ends(leaders: Leaders, selection: Selection, wait_s: float = 0) -> LogEnds:
    """Look up the high watermarks, and give open transactions `wait_s` from now to end.

    Raises ReadRefused or ApiError.
    """
    time_ms = wall_ms()
    found = await leaders.offsets(_partitions(leaders, selection), LATEST)
    offsets = {partition: result.offset for partition, result in found.items()}
    return LogEnds(offsets, time_ms, asyncio.get_running_loop().time() + wait_s)


async def open_cursor(
    leaders: Leaders, selection: Selection, log_ends: LogEnds | None = None
) -> tuple[Cursor, list[Text]]:
    """Return a cursor over the topic's current records, plus notices about any that are missing.

    Without `log_ends`, this doesn't wait for open transactions.
    Raises ReadRefused or ApiError.
    """
    partitions = _partitions(leaders, selection)
    log_ends = log_ends or await fetch_log_ends(leaders, selection)
    is_committed_only = selection.is_committed_only
    since_ms = selection.since_ms
    ends = await _stable_ends(leaders, log_ends) if is_committed_only else log_ends.offsets
    starts = await leaders.offsets(ends, EARLIEST if since_ms is None else max(since_ms, 0))

    ranges = {}
    for partition, start in starts.items():
        end = ends[partition]
        ranges[partition] = Range(end if start.offset < 0 else min(start.offset, end), end)
    notices = unavailable_notices([partition for partition in partitions if partition not in ranges])
    if selection.offset is not None:
        notices += _start_at(ranges, selection.offset)
    if any(end < log_ends.offsets[partition] for partition, end in ends.items()):
        notices.append(_HELD_BACK)

    cursor = Cursor(leaders.topic.id, selection.is_backwards, is_committed_only, ranges, log_ends.time_ms)
    cursor.total = cursor.remaining
    cursor.partitions = len(leaders.topic.partitions)
    await _estimate_times(leaders, cursor, selection)
    return cursor, notices


def cursor_at_end(cursor: Cursor) -> Cursor:
    """Return a forward cursor that starts at the end offsets of a newly opened `cursor`."""
    ranges = {partition: Range(unread.high, unread.high) for partition, unread in cursor.ranges.items()}
    return Cursor(
        cursor.topic_id, False, cursor.is_committed_only, ranges, cursor.opened_ms, 0, cursor.partitions
    )


async def extend(
    leaders: Leaders, cursor: Cursor, selection: Selection, backlog_max: int | None = None
) -> list[Text]:
    """Extend a forward cursor to include newly arrived records, and return any notices.

    Args:
        backlog_max: The most unread offsets to keep in each partition. Older ones are skipped.
    """
    if cursor.topic_id != leaders.topic.id:  # the topic was deleted and recreated
        cursor.topic_id = leaders.topic.id
        cursor.ranges = {}
        cursor.partitions = 0

    partitions = _partitions(leaders, selection)
    skipped = 0
    ends = await leaders.offsets(partitions, LATEST, is_committed_only=cursor.is_committed_only)
    unknown = ends.keys() - cursor.ranges
    added = {partition for partition in unknown if partition >= cursor.partitions}
    starts = await leaders.offsets(added, EARLIEST) | await leaders.offsets(unknown - added, cursor.opened_ms)
    for partition, start in starts.items():
        cursor.ranges[partition] = Range(ends[partition].offset if start.offset < 0 else start.offset, 0)

    for partition in ends.keys() & cursor.ranges:
        unread = cursor.ranges[partition]
        end = ends[partition].offset
        unread.low = min(unread.low, end)
        unread.high = end
        if backlog_max is not None and unread.size > backlog_max:
            skipped = skipped + 1
            unread.low = end - backlog_max

    notices = unavailable_notices([partition for partition in partitions if partition not in ends])
    return notices + [LEFT_OUT] * (skipped > 0)


def _partitions(leaders: Leaders, selection: Selection) -> list[int]:
    if selection.partition is None:
        return list(leaders.topic.partitions)
    check_partition(leaders, selection.partition)
    return [selection.partition]


def check_partition(leaders: Leaders, partition: int) -> None:
    """Raise ReadRefused if the topic has no such partition."""
    if partition not in leaders.topic.partitions:
        last = len(leaders.topic.partitions) - 1
        raise ReadRefused(
            Text("There is no partition {partition}. The last is {last}.", partition=partition, last=last)
        )


def _start_at(ranges: dict[int, Range], offset: int) -> list[Text]:
    first = min((unread.low for unread in ranges.values()), default=0)
    for unread in ranges.values():
        unread.low = min(unread.high, max(unread.low, offset))
    return [Text("The first available offset is {offset}.", offset=first)] * (0 < offset < first)


async def _estimate_times(leaders: Leaders, cursor: Cursor, selection: Selection) -> None:
    """Estimate each partition's next timestamp, so that the first step needn't fetch them all."""
    filled = [partition for partition, unread in cursor.ranges.items() if unread.size]
    if len(filled) > 1:
        time = MAX_TIMESTAMP if cursor.is_backwards else max(selection.since_ms or 0, 0)
        for partition, result in (await leaders.offsets(filled, time)).items():
            cursor.ranges[partition].next_ms = result.timestamp if result.offset >= 0 else None


async def _stable_ends(leaders: Leaders, ends: LogEnds) -> dict[int, int]:
    """Return the last stable offsets, once they have reached `ends` or its deadline has passed."""
    stable: dict[int, int] = {}
    behind = list(ends.offsets)
    while True:
        found = await leaders.offsets(behind, LATEST, is_committed_only=True)
        stable |= {partition: result.offset for partition, result in found.items()}
        behind = [partition for partition in found if stable[partition] < ends.offsets[partition]]
        if not behind or asyncio.get_running_loop().time() >= ends.deadline_s:
            return stable
        await asyncio.sleep(_POLL_S)
