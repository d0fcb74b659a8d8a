"""An operator's requests to one reader: skip the record that it waits at, or get records again.

Each function checks its preconditions before it writes, and raises NotFound or KafkaError.
"""

import asyncio
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.dead_letter import LetterId
from ottla.client.dead_letters.reader_entries import Resend, ResendEnd, SkipRequest, WaitReport
from ottla.client.dead_letters.states import StateRecord, States
from ottla.client.runtime.ports import current_ports, wall_ms
from ottla.overview.dead_letters import DeadLetterTopic
from ottla.overview.findings import NotFound
from ottla.overview.groups import fetch_groups
from ottla.overview.phrases import joined, listed
from ottla.overview.readers import Readers, ResendStatus, group_of, wait_text
from ottla.overview.records.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition

SKIP_WARNING: Final = Text(
    "The message becomes a dead letter, and later messages overtake it. If a call for it is under way, the "
    "other system may still process it."
)
RESEND_WARNING: Final = Text(
    "Only this reader gets the messages. It handles them once more, after newer messages with the same key, "
    "so they can count twice or overwrite newer data."
)
_POLL_S: Final = 0.2
_KEPT_MS: Final = 7 * 86_400_000
"""How long a closed request to send records again stays in the list."""


class Skipped(NamedTuple):
    """The outcome of a skip."""

    dead_letter_topic: str
    letter: LetterId | None
    """The new dead letter, or None if the reader has written none in time."""
    text: Text


class OffsetSelection(NamedTuple):
    """The offsets from `first` to `last` of one partition, both included."""

    partition: int
    first: int
    last: int


class TimeSelection(NamedTuple):
    """The records from the first at `since_ms` or later, to before the first at `until_ms` or later."""

    since_ms: int
    until_ms: int | None = None
    partition: int | None = None


class ResendPlan(NamedTuple):
    """Checked requests that are not written yet, one for each partition."""

    requests: list[Resend]
    warning: Text


def parse_offsets(partition: int, text: str) -> OffsetSelection:
    """Parse `17` or `17-20`. Raises ReadRefused."""
    if (parts := re.fullmatch(r"(\d{1,18})(?:-(\d{1,18}))?", text.strip())) is None:
        raise ReadRefused(Text("Write one offset like 17, or a range like 17-20."))
    return OffsetSelection(partition, int(parts[1]), int(parts[2] or parts[1]))


async def find_wait(readers: Readers, reader: str, partition: TopicPartition, offset: int) -> WaitReport:
    """Return the report of a record that can be skipped."""
    await readers.refresh()
    readers.states_of(reader)
    waits = readers.waits(reader)
    for report in waits:
        if (report.record.partition, report.record.offset) == (partition, offset):
            return report
    text = Text(
        "{reader} does not report that it waits at {position}. Nothing was changed.",
        reader=reader,
        position=f"{partition}@{offset}",
    )
    hint = Text("A running reader reports a message that has waited for its stall timeout.")
    raise NotFound(joined(text, *(list(map(wait_text, waits)) or [hint])))


async def skip(readers: Readers, report: WaitReport, timeout_s: float) -> Skipped:
    """Ask a reader to give up a record, and wait up to `timeout_s` for its dead letter."""
    states = readers.states_of(report.reader)
    topic = DeadLetterTopic(readers.cluster, states.dead_letter_topic)

    async def letters() -> set[LetterId]:
        with suppress(NotFound):  # the reader creates the topic for its first dead letter
            await topic.refresh()
        found = topic.letters_of(report.record.partition, report.record.offset)
        return {id_ for id_, reader in found.items() if reader == report.reader}

    earlier = await letters()
    await states.write([states.entry(SkipRequest(report))])
    deadline_s = _now_s() + timeout_s
    new: set[LetterId] = set()
    while not new and _now_s() < deadline_s:
        await asyncio.sleep(_POLL_S)
        new = await letters() - earlier
    if new:
        text = Text(
            "{reader} has skipped the message. It is the dead letter {id} in {topic}.",
            reader=report.reader,
            id=str(max(new)),
            topic=topic.name,
        )
    else:
        text = Text(
            "The skip is requested, but {reader} has written no dead letter yet. The request holds until the "
            "message is finished or the reader restarts. If the message keeps waiting, see the reader's log.",
            reader=report.reader,
        )
    return Skipped(topic.name, max(new, default=None), text)


async def plan_resend(
    readers: Readers, reader: str, topic: str, selection: Sequence[OffsetSelection] | TimeSelection
) -> ResendPlan:
    """Check that a reader can get the selected records again. This changes nothing."""
    cluster = readers.cluster
    await readers.refresh()
    readers.states_of(reader)
    (group,) = (await fetch_groups(cluster, group_of(reader))).groups
    if topic not in group.topics:
        text = Text(
            "{reader} does not read {topic}. Its topics are: {topics}.",
            reader=reader,
            topic=topic,
            topics=listed(group.topics) or Text("none"),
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
                "Older messages of {names} are deleted, perhaps also of this time.", names=listed(cut)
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
        raise NotFound(Text("{topic} has no message in this range.", topic=topic))
    return ResendPlan(requests, warning)


async def send_again(readers: Readers, plan: ResendPlan, timeout_s: float) -> list[ResendStatus]:
    """Write the requests of a plan, and wait up to `timeout_s` until the reader has closed them."""
    states = readers.states_of(plan.requests[0].reader)
    await states.write([*map(states.entry, plan.requests), *_removals_of_old_requests(states)])
    deadline_s = _now_s() + timeout_s
    while True:
        await readers.refresh()
        known = {status.request.id: status for status in readers.resends()}
        found = [known.get(resend.id, ResendStatus(resend, "requested", 0, None)) for resend in plan.requests]
        if _now_s() >= deadline_s or not any(status.is_open for status in found):
            return found
        await asyncio.sleep(_POLL_S)


async def cancel_resends(readers: Readers, reader: str) -> int:
    """Close all open requests to send records again to a reader, and return their number."""
    await readers.refresh()
    states = readers.states_of(reader)
    if resends := states.entries.open_resends(reader):
        await states.write(states.entry(ResendEnd(resend.id, is_cancelled=True)) for resend in resends)
    return len(resends)


def resend_outcome(statuses: Sequence[ResendStatus]) -> Text:
    """Say whether the reader has acted on the requests of one plan."""
    reader = statuses[0].request.reader
    if obstacle := next((status.obstacle for status in statuses if status.obstacle), None):
        return joined(Text("{reader} has refused the request.", reader=reader), obstacle)
    if all(status.state == "done" for status in statuses):
        return Text("{reader} has finished all messages. Any that failed are dead letters.", reader=reader)
    if any(status.state == "cancelled" for status in statuses):
        return Text("The request was cancelled.")
    if any(status.finished for status in statuses):
        return Text("{reader} has finished a part of the messages. The rest stays requested.", reader=reader)
    return Text("{reader} has finished no message yet. The request waits for it.", reader=reader)


async def _offsets_at(
    cluster: Cluster, partitions: Sequence[TopicPartition], timestamp_ms: int
) -> dict[TopicPartition, int]:
    """Return the first offset at or after a time. Partitions without such a record are left out."""
    found = await find_offsets(cluster, dict.fromkeys(partitions, timestamp_ms), read_committed=True)
    return {name: result.offset for name, result in sorted(found.complete().items()) if result.offset >= 0}


async def _ranges_in_time(
    cluster: Cluster, selection: TimeSelection, ends: Mapping[TopicPartition, int]
) -> dict[TopicPartition, range]:
    firsts = await _offsets_at(cluster, list(ends), selection.since_ms)
    stops = {} if selection.until_ms is None else await _offsets_at(cluster, list(ends), selection.until_ms)
    return {name: range(first, stops.get(name, ends[name])) for name, first in firsts.items()}


def _check_offsets(partition: TopicPartition, wanted: range, stored: range) -> None:
    if wanted.start < stored.start:
        text = Text(
            "The messages of {partition} before offset {offset} are deleted. Begin there, or send them again "
            "from their source.",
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


def _removals_of_old_requests(states: States) -> Iterator[StateRecord]:
    """Remove each request before its end, so that a reader never sees it open again."""
    entries = states.entries
    for resend in entries.of(Resend).values():
        if (end := entries.of(ResendEnd).get(resend.id)) and wall_ms() - resend.at_ms > _KEPT_MS:
            yield states.removal(resend)
            yield from map(states.removal, entries.receipts(resend))
            yield states.removal(end)


def _now_s() -> float:
    return asyncio.get_running_loop().time()
