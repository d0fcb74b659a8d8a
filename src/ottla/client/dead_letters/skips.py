"""Tracks a reader's stored skip requests, and removes those that have served their purpose."""

from contextlib import suppress
from sys import maxsize

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.share_groups import fetch_share_offsets
from ottla.client.core.dead_letter import group_of, reader_name
from ottla.client.core.health import NO_OFFSET
from ottla.client.dead_letters.reader_entries import Entry, SkipRequest, WaitReport
from ottla.client.dead_letters.requests import OperatorRequests, Place
from ottla.client.dead_letters.states import StateTopic
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition


class Skips:
    """A reader's skip requests in one state topic.

    A skip must last until the group has committed its record, because until then a restart would read the
    record again.
    """

    def __init__(self, cluster: Cluster, states: StateTopic, reader: str, requests: OperatorRequests) -> None:
        self._cluster = cluster
        self._states = states
        self._reader = reader
        self._requests = requests
        self.known: dict[Place, SkipRequest] = {}

    def update(self) -> None:
        """Copy the skips to the reader's `OperatorRequests`. Call this after reading the state topic."""
        for place in self.known:
            self._requests.skips.pop(place, None)

        stored = self._states.entries.skips(self._reader)
        self.known = {request.place: request for request in stored if request.offset != NO_OFFSET}
        self._requests.skips |= self.known

    async def remove_finished(self) -> None:
        """Remove the skips whose records are committed and have no open replay. Raises KafkaError."""
        states = self._states
        committed = await self._committed_offsets()
        reports = states.entries.of(WaitReport)

        finished: list[Entry] = []
        for request in states.entries.skips(self._reader):
            report = reports.get(request.key)
            is_waiting = report is not None and not report.has_expired(wall_ms())
            has_replay = any(states.is_requested(id_, request.offset) for id_ in request.replays)
            if 0 <= request.offset < committed.get(request.partition, 0) and not (is_waiting or has_replay):
                finished += [request] if report is None else [request, report]

        if finished:
            await states.write(map(states.tombstone_for, finished))

    async def _committed_offsets(self) -> dict[TopicPartition, int]:
        group = group_of(self._reader)
        with suppress(ApiError):  # without Describe on the group, skips last until they are cancelled
            if self._reader == reader_name("share-group", group):
                starts = await self._cluster.call(fetch_share_offsets(group))
                return {  # the stored start offset can trail until more records are acknowledged
                    partition: maxsize if start.lag == 0 else start.start_offset
                    for partition, start in starts.items()
                    if start
                }

            offsets = await self._cluster.call(fetch_offsets(group))
            return {partition: committed.offset for partition, committed in offsets.items()}
        return {}
