"""Reports which records readers are blocked on, and the progress of their reprocessing requests."""

import asyncio
from collections import defaultdict
from datetime import UTC, datetime
from typing import Final, Literal, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupListing, GroupType
from ottla.client.core.dead_letter import SINK_GROUP_PREFIX, ReplayObstacle, group_of, reader_name
from ottla.client.core.health import NO_OFFSET, format_position
from ottla.client.dead_letters.reader_entries import Registration, Resend, ResendEnd, SkipRequest, WaitReport
from ottla.client.dead_letters.states import SUFFIX, StateTopic
from ottla.client.runtime.ports import wall_ms
from ottla.overview.dead_letters import OBSTACLES
from ottla.overview.findings import Finding, NotFound, Severity, Suggestion
from ottla.overview.groups import GroupsState
from ottla.overview.phrases import join_truncated, joined
from ottla.overview.text import Text
from ottla.protocol.errors import KafkaError

NEEDS_DEAD_LETTERS: Final = Text(
    "Skipping and reprocessing need a consumer that runs with Ottla and has a dead-letter topic: "
    "dead_letter_topic, or errors.deadletterqueue.topic.name for a sink."
)
_RESEND_OBSTACLES: Final = OBSTACLES | {
    ReplayObstacle.ORIGINAL_GONE: Text(
        "The remaining messages were deleted before the consumer received them."
    )
}
READING_S: Final = 2
"""How long a status check may spend reading the state topics. The next call resumes where it stopped."""


class ResendStatus(NamedTuple):
    """The progress of a reprocessing request."""

    request: Resend
    state: Literal["requested", "started", "done", "cancelled", "refused"]
    finished: int
    """The number of offsets completed, which includes transaction markers and records removed by
    compaction."""
    obstacle: Text | None

    @property
    def is_open(self) -> bool:
        return self.state in ("requested", "started")


class Readers:
    """The readers that have a dead-letter topic, according to the state topics at the last `refresh`."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._topics: dict[str, StateTopic] = {}
        self._refreshing = asyncio.Lock()
        self.unread: dict[str, str] = {}
        """The state topics that couldn't be read, mapped to the reason."""

    async def refresh(self, timeout_s: float | None = None) -> None:
        """Read new records from every state topic. Raises KafkaError if the topics can't be listed."""
        unread: dict[str, str] = {}

        async def read(states: StateTopic) -> None:
            try:
                async with asyncio.timeout(timeout_s):
                    await states.read_to_end()
            except TimeoutError:
                unread[states.topic] = Text("It hasn't been read to the end yet.")
            except KafkaError as error:
                unread[states.topic] = str(error)

        async with self._refreshing:
            names = sorted((await self.cluster.refresh(None)).topics)
            self._topics = {
                name: self._topics.get(name) or StateTopic(self.cluster, name.removesuffix(SUFFIX))
                for name in names
                if name.endswith(SUFFIX)
            }
            await asyncio.gather(*map(read, self._topics.values()))
            self.unread = unread

    async def attach_to(self, state: GroupsState) -> GroupsState:
        """Refresh, then add each group's reader name and wait reports to `state`. Raises KafkaError."""
        await self.refresh(READING_S)

        waits = defaultdict[str, list[WaitReport]](list)
        for report in self.waits():
            waits[group_of(report.reader)].append(report)
        names = {group_of(name): name for name in self.names()}
        groups = [
            group._replace(reader=names.get(group.listing.id), waits=tuple(waits[group.listing.id]))
            for group in state.groups
        ]
        return state._replace(groups=groups)

    def names(self) -> list[str]:
        """Return the readers that accept requests, except source connectors, which don't read a topic."""
        names = {name for states in self._topics.values() for name in states.entries.of(Registration)}
        return sorted(name for name in names if not name.startswith(reader_name("source", "")))

    def resolve(self, name: str) -> str:
        """Return the reader for a group id. Any other name, such as `sink:lab`, is returned unchanged.

        If several kinds of reader have used the same group id, the most recently started one wins.
        """
        names = self.names()
        candidates = [reader for reader in names if group_of(reader) == name]
        if name in names or not candidates:
            return name
        return max(
            candidates, key=lambda reader: self.state_topic_of(reader).entries.of(Registration)[reader].at_ms
        )

    def state_topic_of(self, reader: str) -> StateTopic:
        """Return the state topic that a reader used most recently. Raises NotFound."""
        if reader not in self.names():
            raise self._not_found(reader)
        candidates = (states for states in self._topics.values() if reader in states.entries.of(Registration))
        return max(candidates, key=lambda states: states.entries.of(Registration)[reader].at_ms)

    def _not_found(self, reader: str) -> NotFound:
        texts = [Text("No consumer {reader} accepts requests.", reader=reader), NEEDS_DEAD_LETTERS]
        if names := self.names():
            texts.append(Text("These consumers do: {readers}.", readers=join_truncated(names)))
        texts += [describe_unreadable_topic(topic, reason) for topic, reason in self.unread.items()]
        return NotFound(joined(*texts))

    def waits(self, reader: str | None = None) -> list[WaitReport]:
        """Return the current wait reports, optionally for one reader, sorted by reader and partition."""
        now_ms = wall_ms()
        reports = {
            report.key: report
            for states in self._topics.values()
            for report in states.entries.of(WaitReport).values()
            if reader in (None, report.reader) and not report.has_expired(now_ms)
        }
        return sorted(reports.values(), key=lambda report: (report.reader, report.record))

    def skips(self, reader: str) -> list[SkipRequest]:
        """Return a reader's skip requests that are still in effect."""
        return self.state_topic_of(reader).entries.skips(reader)

    def has_open_requests(self, reader: str) -> bool:
        return bool(self.skips(reader)) or any(status.is_open for status in self.resends(reader))

    def resends(self, reader: str | None = None) -> list[ResendStatus]:
        """Return open and recent reprocessing requests, optionally for one reader, newest first."""
        statuses = [
            _status(states, resend)
            for states in self._topics.values()
            for resend in states.entries.of(Resend).values()
            if reader in (None, resend.reader)
        ]
        return sorted(statuses, key=lambda status: (-status.request.at_ms, status.request.partition))


def _status(states: StateTopic, resend: Resend) -> ResendStatus:
    position, later = states.entries.progress(resend)
    finished = position - resend.start + sum(offset > position for offset in later)
    if (end := states.entries.of(ResendEnd).get(resend.id)) is None:
        return ResendStatus(resend, "started" if finished else "requested", finished, None)
    if end.obstacle:
        return ResendStatus(resend, "refused", finished, _RESEND_OBSTACLES[end.obstacle])
    if end.is_cancelled:
        return ResendStatus(resend, "cancelled", finished, None)
    return ResendStatus(resend, "done", resend.end - resend.start, None)


def reader_of(group: GroupListing) -> str:
    """Return the reader name that a group uses for its dead letters and for operator requests."""
    if group.type is GroupType.STREAMS:
        return reader_name("streams", group.id)
    if group.type is GroupType.SHARE:
        return reader_name("share-group", group.id)
    if group.id.startswith(SINK_GROUP_PREFIX):
        return reader_name("sink", group.id.removeprefix(SINK_GROUP_PREFIX))
    return reader_name("group", group.id)


def describe_unreadable_topic(topic: str, reason: str) -> Text:
    return Text("{topic} can't be read, so consumers may be missing: {reason}", topic=topic, reason=reason)


def describe_wait(report: WaitReport) -> Text:
    """Describe where a reader is blocked, since when, and the class of its last error."""
    record = report.record
    since = f"{datetime.fromtimestamp(record.since_ms // 1000, UTC):%Y-%m-%d %H:%M:%S} UTC"
    names = {"reader": report.reader, "partition": str(record.partition), "since": since}
    place = Text(
        "{reader} has been waiting at a timer or a held-back result of {partition} since {since}.", **names
    )
    if record.offset != NO_OFFSET:
        place = Text(
            "{reader} has been waiting at offset {offset} of {partition} since {since}.",
            offset=str(record.offset),
            **names,
        )

    cause = Text("Its call is still in progress.")
    if record.error_class:
        cause = Text("The last error is {error}.", error=record.error_class)

    reach = (
        Text("The partition is stalled.")
        if record.stalls_partition
        else Text("Other keys are still being processed.")
    )
    return joined(place, cause, reach)


def wait_finding(report: WaitReport, bootstrap: str) -> Finding:
    """Report a blocked reader, and suggest the command that skips the record."""
    record = report.record
    position = format_position(record.partition, record.offset)
    skip = Suggestion(
        Text("Fix the cause, and the consumer will continue. To make the message a dead letter instead:"),
        ("groups", "skip", report.reader, f"--at={position}", "--bootstrap-server", bootstrap),
    )
    return Finding(
        Severity.CRITICAL if record.stalls_partition else Severity.WARNING, describe_wait(report), skip
    )
