"""Operator requests that ask one reader to skip a record or to reprocess records.

Every function checks its preconditions before writing anything, and may raise NotFound or KafkaError.
"""

import asyncio
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.dead_letter import LetterId, group_of
from ottla.client.core.health import NO_OFFSET, format_position
from ottla.client.dead_letters.reader_entries import Resend, ResendEnd, SkipRequest
from ottla.client.dead_letters.states import StateRecord, StateTopic
from ottla.client.runtime.ports import current_ports, wall_ms
from ottla.overview.dead_letters import DeadLetterTopic
from ottla.overview.findings import NotFound
from ottla.overview.groups import fetch_groups
from ottla.overview.phrases import join_truncated, joined
from ottla.overview.readers import Readers, ResendStatus, describe_wait
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition

SKIP_WARNING: Final = Text(
    "The message becomes a dead letter, and later messages overtake it. If a call for it is in progress, "
    "the other system may still process it."
)
RESEND_WARNING: Final = Text(
    "Only this consumer receives the messages. It handles them again, after newer messages with the same "
    "key, so they can be counted twice or overwrite newer data."
)
_POLL_S: Final = 0.2
_KEPT_MS: Final = 7 * 86_400_000
"""How long a closed reprocessing request stays in the list."""


class Skipped(NamedTuple):
    """The outcome of a skip request."""

    dead_letter_topic: str
    letter: LetterId | None
    """The new dead letter, or None if the reader didn't write one in time."""
    text: Text


class OffsetSelection(NamedTuple):
    """An inclusive range of offsets in one partition."""

    partition: int
    first: int
    last: int


class TimeSelection(NamedTuple):
    """A range of records, selected by time.

    It starts with the first record at or after `since_ms`, and stops just before the first record at or after
    `until_ms`.
    """

    since_ms: int
    until_ms: int | None = None
    partition: int | None = None


class ResendPlan(NamedTuple):
    """Reprocessing requests, one per partition, that have been validated but not yet written."""

    requests: list[Resend]
    warning: Text


def parse_offsets(partition: int, text: str) -> OffsetSelection:
    """Parse `17` or `17-20`. Raises ReadRefused."""
    if (parts := re.fullmatch(r"(\d{1,18})(?:-(\d{1,18}))?", text.strip())) is None:
        raise ReadRefused(Text("Enter one offset like 17, or a range like 17-20."))
    return OffsetSelection(partition, int(parts[1]), int(parts[2] or parts[1]))


async def plan_skip(readers: Readers, reader: str, partition: TopicPartition, offset: int) -> SkipRequest:
    """Check that a reader hasn't finished a record, and build the skip request without sending it.

    A wait report isn't required, because a process that crashes on the record never gets to write one.
    """
    await readers.refresh()
    states = readers.state_topic_of(reader)
    letters = await _letters_of(
        DeadLetterTopic(readers.cluster, states.dead_letter_topic), reader, partition, offset
    )
    resends = [resend.id for resend in states.entries.open_resends(reader) if resend.partition == partition]
    replays = tuple(id_ for id_ in (*map(str, letters), *resends) if states.is_requested(id_, offset))

    waits = readers.waits(reader)
    for report in waits:
        if (report.record.partition, report.record.offset) == (partition, offset):
            return SkipRequest(reader, partition, offset, report.at_ms, replays)

    if not replays and not (
        offset != NO_OFFSET and await _is_unread(readers.cluster, reader, partition, offset)
    ):
        text = Text(
            "{reader} has already processed the message at {position}, or does not read it. Nothing was "
            "changed.",
            reader=reader,
            position=format_position(partition, offset),
        )
        raise NotFound(joined(text, *map(describe_wait, waits)))
    return SkipRequest(reader, partition, offset, wall_ms(), replays)


async def _is_unread(cluster: Cluster, reader: str, partition: TopicPartition, offset: int) -> bool:
    """Return whether a record exists and the reader's group hasn't committed past it."""
    if partition.partition not in (await cluster.refresh([partition.topic])).partitions_of(partition.topic):
        return False
    start = (await _offsets_at(cluster, [partition], EARLIEST))[partition]
    end = (await _offsets_at(cluster, [partition], LATEST))[partition]

    with suppress(NotFound):  # a group that crashes before its first commit may lack topics or not exist
        (group,) = (await fetch_groups(cluster, group_of(reader))).groups
        if group.topics and partition.topic not in group.topics:
            return False
        if progress := group.partitions.get(partition):
            start = max(start, progress.committed or 0)
    return start <= offset < end


async def _letters_of(
    topic: DeadLetterTopic, reader: str, partition: TopicPartition, offset: int
) -> set[LetterId]:
    with suppress(NotFound):  # the topic doesn't exist until the first dead letter is written
        await topic.refresh()
    return {id_ for id_, author in topic.letters_of(partition, offset).items() if author == reader}


async def skip(readers: Readers, request: SkipRequest, timeout_s: float) -> Skipped:
    """Ask a reader to skip a record, and wait up to `timeout_s` for the resulting dead letter."""
    reader = request.reader
    states = readers.state_topic_of(reader)
    topic = DeadLetterTopic(readers.cluster, states.dead_letter_topic)
    letters = partial(_letters_of, topic, reader, request.partition, request.offset)
    earlier = await letters()
    await states.write([states.entry(request)])

    deadline_s = _now_s() + timeout_s
    while _now_s() < deadline_s:
        await asyncio.sleep(_POLL_S)
        await states.read_to_end()
        has_ended = request.key not in states.entries.of(SkipRequest)
        if new := await letters() - earlier:
            text = Text(
                "{reader} skipped the message. It is now dead letter {id} in {topic}.",
                reader=reader,
                id=str(max(new)),
                topic=topic.name,
            )
            return Skipped(topic.name, max(new), text)
        if has_ended and request.offset != NO_OFFSET:
            text = Text("{reader} had already processed the message, so it was not skipped.", reader=reader)
            return Skipped(topic.name, None, text)

    text = Text(
        "The skip was requested, but {reader} hasn't written a dead letter yet. The request stays active "
        "until the message is finished, even after a restart. If the message keeps waiting, see the "
        "consumer's log.",
        reader=reader,
    )
    return Skipped(topic.name, None, text)


async def plan_resend(
    readers: Readers, reader: str, topic: str, selection: Sequence[OffsetSelection] | TimeSelection
) -> ResendPlan:
    """Check that the selected records can be redelivered, and build the requests without sending them."""
    cluster = readers.cluster
    await readers.refresh()
    readers.state_topic_of(reader)
    (group,) = (await fetch_groups(cluster, group_of(reader), missing_ok=True)).groups
    if group.topics and topic not in group.topics:
        text = Text(
            "{reader} does not read {topic}. Its topics are: {topics}.",
            reader=reader,
            topic=topic,
            topics=join_truncated(group.topics),
        )
        raise NotFound(text)

    view = await cluster.refresh([topic])
    topic_id = view.topic_id(topic).hex()
    existing = view.partitions_of(topic)
    numbers = [
        part.partition for part in ([selection] if isinstance(selection, TimeSelection) else selection)
    ]
    if missing := [number for number in numbers if number is not None and number not in existing]:
        raise NotFound(Text("{topic} has no partition {number}.", topic=topic, number=missing[0]))
    partitions = [
        TopicPartition(topic, number) for number in existing if number in numbers or None in numbers
    ]

    starts = await _offsets_at(cluster, partitions, EARLIEST)
    ends = await _offsets_at(cluster, partitions, LATEST)
    warning = RESEND_WARNING
    if isinstance(selection, TimeSelection):
        ranges = await _ranges_in_time(cluster, selection, ends)
        if cut := [name for name, offsets in ranges.items() if offsets.start == starts[name] > 0]:
            text = Text(
                "Older messages in {names} have been deleted, possibly including some in this time range.",
                names=join_truncated(cut),
            )
            warning = joined(text, warning)
    else:
        ranges = {TopicPartition(topic, number): range(first, last + 1) for number, first, last in selection}
        for name, offsets in ranges.items():
            _check_offsets(name, offsets, range(starts[name], ends[name]))

    now_ms = wall_ms()
    requests = [
        Resend(
            id=f"{current_ports().entropy.below(2**60):015x}",
            reader=reader,
            partition=name,
            topic_id=topic_id,
            start=offsets.start,
            end=offsets.stop,
            at_ms=now_ms,
        )
        for name, offsets in ranges.items()
        if offsets
    ]
    if not requests:
        raise NotFound(Text("{topic} has no messages in this range.", topic=topic))
    return ResendPlan(requests, warning)


async def execute_resend(readers: Readers, plan: ResendPlan, timeout_s: float) -> list[ResendStatus]:
    """Write a plan's requests, and wait up to `timeout_s` for the reader to close them."""
    states = readers.state_topic_of(plan.requests[0].reader)
    await states.write([*map(states.entry, plan.requests), *_removals_of_old_requests(states)])
    deadline_s = _now_s() + timeout_s
    while True:
        await readers.refresh()
        by_id = {status.request.id: status for status in readers.resends()}
        statuses = [
            by_id.get(resend.id, ResendStatus(resend, "requested", 0, None)) for resend in plan.requests
        ]
        if _now_s() >= deadline_s or not any(status.is_open for status in statuses):
            return statuses
        await asyncio.sleep(_POLL_S)


async def cancel_requests(readers: Readers, reader: str) -> int:
    """Cancel a reader's open skip and reprocessing requests, and return how many there were."""
    await readers.refresh()
    states = readers.state_topic_of(reader)
    ends = [ResendEnd(resend.id, is_cancelled=True) for resend in states.entries.open_resends(reader)]
    if records := [*map(states.entry, ends), *map(states.tombstone_for, readers.skips(reader))]:
        await states.write(records)
    return len(records)


def describe_resend_outcome(statuses: Sequence[ResendStatus]) -> Text:
    """Describe how far the reader has got with a plan's requests."""
    reader = statuses[0].request.reader
    if obstacle := next((status.obstacle for status in statuses if status.obstacle), None):
        return joined(Text("{reader} rejected the request.", reader=reader), obstacle)
    if all(status.state == "done" for status in statuses):
        return Text("{reader} has processed all messages. Any that failed are dead letters.", reader=reader)
    if any(status.state == "cancelled" for status in statuses):
        return Text("The request was cancelled.")
    if any(status.finished for status in statuses):
        return Text("{reader} has finished some of the messages. The rest are still pending.", reader=reader)
    return Text("{reader} hasn't processed any messages yet. The request is still pending.", reader=reader)


async def _offsets_at(
    cluster: Cluster, partitions: Sequence[TopicPartition], timestamp_ms: int
) -> dict[TopicPartition, int]:
    """Return each partition's first offset at or after a time, omitting partitions that have none."""
    results = await find_offsets(cluster, dict.fromkeys(partitions, timestamp_ms), read_committed=True)
    return {name: result.offset for name, result in sorted(results.complete().items()) if result.offset >= 0}


async def _ranges_in_time(
    cluster: Cluster, selection: TimeSelection, ends: Mapping[TopicPartition, int]
) -> dict[TopicPartition, range]:
    firsts = await _offsets_at(cluster, list(ends), selection.since_ms)
    stops = {} if selection.until_ms is None else await _offsets_at(cluster, list(ends), selection.until_ms)
    return {name: range(first, stops.get(name, ends[name])) for name, first in firsts.items()}


def _check_offsets(partition: TopicPartition, wanted: range, stored: range) -> None:
    if wanted.start < stored.start:
        text = Text(
            "The messages in {partition} before offset {offset} have been deleted. Start there, or send "
            "them again from their source.",
            partition=str(partition),
            offset=str(stored.start),
        )
        raise NotFound(text)
    if wanted.stop > stored.stop:
        text = Text(
            "{partition} has committed messages only before offset {offset}.",
            partition=str(partition),
            offset=str(stored.stop),
        )
        raise NotFound(text)


def _removals_of_old_requests(states: StateTopic) -> Iterator[StateRecord]:
    """Yield the records that delete old, closed requests.

    A request is deleted before its `ResendEnd`, so that a reader never sees it as open again.
    """
    entries = states.entries
    for resend in entries.of(Resend).values():
        if (end := entries.of(ResendEnd).get(resend.id)) and wall_ms() - resend.at_ms > _KEPT_MS:
            yield states.tombstone_for(resend)
            yield from map(states.tombstone_for, entries.receipts(resend))
            yield states.tombstone_for(end)


def _now_s() -> float:
    return asyncio.get_running_loop().time()
