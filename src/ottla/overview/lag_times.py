"""Tracks every group's lag as a time, at a cost that doesn't grow with the number of groups.

A group's time lag is the age of the first record that it hasn't processed. That record's timestamp is read
once for each position. If time runs out before all the timestamps are read, the remaining lags are estimated
from the end offsets seen during the last minute.
"""

import asyncio
from collections import deque
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.overview.groups import GroupProgress, GroupsState, PartitionProgress, RecordTime, fetch_record_time
from ottla.protocol.errors import AuthorizationFailed, KafkaError
from ottla.protocol.ids import TopicPartition

_READS_MAX: Final = 200
_READING_S: Final = 0.2
_SAMPLES: Final = 13
_SAMPLE_STEP_MS: Final = 4_000
_DENIED_MS: Final = 600_000
"""How long to back off after being denied access to a topic, because brokers log every denial."""
_Place = tuple[TopicPartition, int]
"""A partition and an offset."""


class _Read(NamedTuple):
    """A cached record timestamp, along with the partition's end offset at the time it was read."""

    time: RecordTime
    end: int


class LagTimes:
    """Caches the record timestamp at each group's position, and each partition's recent end offsets."""

    def __init__(self) -> None:
        self._reads: dict[_Place, _Read] = {}
        self._ends: deque[tuple[int, Mapping[TopicPartition, int]]] = deque(maxlen=_SAMPLES)
        self._denied_ms: dict[str, int] = {}
        self._failed: set[_Place] = set()
        self._topic_ids: dict[str, bytes] = {}

    async def attach_to(self, cluster: Cluster, state: GroupsState) -> GroupsState:
        """Return `state` with `behind_ms` filled in for every partition where it can be determined."""
        wanted = dict(_places(state))
        self._forget_old_topics({name: topic.id for name, topic in cluster.view.topics.items()})
        self._forget(wanted, state.now_ms)
        await self._read(cluster, state, wanted)

        ends = {
            name: progress.end
            for group in state.groups
            for name, progress in group.partitions.items()
            if progress.end is not None
        }
        groups = [self._with_ages(group, state.now_ms) for group in state.groups]
        if not self._ends or abs(state.now_ms - self._ends[-1][0]) >= _SAMPLE_STEP_MS:
            self._ends.append((state.now_ms, ends))
        return state._replace(groups=groups)

    def _forget_old_topics(self, ids: dict[str, bytes]) -> None:
        """Forget topics that were deleted or recreated, since their offsets now refer to other records."""
        old = {topic for topic, id_ in self._topic_ids.items() if ids.get(topic) != id_}
        self._topic_ids = ids
        if old:
            self._reads = {place: read for place, read in self._reads.items() if place[0].topic not in old}
            for index, (at_ms, ends) in enumerate(list(self._ends)):
                self._ends[index] = at_ms, {name: end for name, end in ends.items() if name.topic not in old}

    def _forget(self, wanted: Mapping[_Place, int], now_ms: int) -> None:
        """Drop the cached timestamps that may be out of date.

        A timestamp is dropped if the log was truncated, or if the timestamp was provisional and the log has
        since grown.
        """
        self._reads = {
            place: read
            for place, read in self._reads.items()
            if place in wanted
            and (wanted[place] == read.end or (wanted[place] > read.end and read.time.is_final))
        }
        self._failed &= wanted.keys()
        self._denied_ms = {
            topic: at_ms for topic, at_ms in self._denied_ms.items() if now_ms - at_ms < _DENIED_MS
        }

    async def _read(self, cluster: Cluster, state: GroupsState, wanted: Mapping[_Place, int]) -> None:
        """Read as many of the uncached timestamps as the time budget allows.

        Positions that can't be estimated are read first, and positions that failed earlier are read last.
        """
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + _READING_S
        oldest = self._ends[0][1] if self._ends else {}
        unread = [
            place for place in wanted if place not in self._reads and place[0].topic not in self._denied_ms
        ]
        unread.sort(key=lambda place: (place in self._failed, oldest.get(place[0], place[1] + 1) <= place[1]))

        for name, offset in unread[:_READS_MAX]:
            leader = cluster.view.leader(name)
            if (
                loop.time() < deadline_s
                and leader in state.brokers.responding
                and name.topic not in self._denied_ms
            ):
                try:
                    time = await fetch_record_time(cluster, leader, name, offset, wanted[name, offset])
                except AuthorizationFailed:
                    self._denied_ms[name.topic] = state.now_ms
                except KafkaError:  # leave the age unknown
                    self._failed.add((name, offset))
                else:
                    self._reads[name, offset] = _Read(time, wanted[name, offset])

    def _with_ages(self, group: GroupProgress, now_ms: int) -> GroupProgress:
        ages = {name: self._with_age(name, progress, now_ms) for name, progress in group.partitions.items()}
        return group._replace(partitions=ages)

    def _with_age(self, name: TopicPartition, progress: PartitionProgress, now_ms: int) -> PartitionProgress:
        if not progress.lag or progress.end is None:
            return progress._replace(behind_ms=0 if progress.lag == 0 else None)
        if (read := self._reads.get((name, progress.first))) is not None:
            return progress.with_lag_time(read.time.written_ms, now_ms)
        aged = progress._replace(behind_ms=self._estimate_ms(name, progress.first, progress.end, now_ms))
        return aged.unreadable() if name.topic in self._denied_ms else aged

    def _estimate_ms(self, name: TopicPartition, offset: int, end_now: int, now_ms: int) -> int | None:
        later_ms = now_ms
        later_end = end_now
        for at_ms, ends in reversed(self._ends):
            if (end := ends.get(name)) is None:
                continue
            if end <= offset:
                return max(0, now_ms - at_ms - (later_ms - at_ms) * (offset + 1 - end) // (later_end - end))
            later_ms = at_ms
            later_end = end
        return None


def _places(state: GroupsState) -> Iterator[tuple[_Place, int]]:
    """Yield lagging positions and their end offsets, starting with each group's largest lag."""
    by_group = [
        sorted(
            (
                (progress.lag, name, progress.first, progress.end)
                for name, progress in group.partitions.items()
                if progress.lag and progress.end
            ),
            reverse=True,
        )
        for group in state.groups
    ]
    for rank in zip_longest(*filter(None, by_group)):
        for _, name, first, end in filter(None, rank):
            yield (name, first), end
