"""Computes the new offsets for `--reset-offsets`."""

import sys
from collections.abc import Mapping, Sequence

from ottla.cli.clients.log_line import log
from ottla.cli.group_tools.command import print_error
from ottla.cli.group_tools.csv_plan import Plan, read_plan
from ottla.cli.java.exceptions import IllegalArgument, JavaException, execution_failure, runtime_failure
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.java.time import duration_ms, parse_date_time_ms
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.loop.clock import Clock

_NAMES = (
    "[[to-offset], [to-earliest], [to-current], [to-latest], [by-duration], [to-datetime], [from-file], "
    "[shift-by]]"
)
Offsets = dict[TopicPartition, int]


class Scenarios:
    """Computes offsets for the reset scenario chosen on the command line, such as `--to-earliest`.

    Its methods raise JavaException or IllegalArgument on failure.
    """

    def __init__(self, cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> None:
        self._cluster = cluster
        self._usage = usage
        self._options = options
        self._timeout_ms = timeout_ms
        self._plan: Plan | None = None

    async def offsets(self, group: str, partitions: Sequence[TopicPartition]) -> Offsets:
        options = self._options
        if options.has("to-offset"):
            offset = options.number("to-offset") or 0
            return await self._in_range(dict.fromkeys(partitions, offset))
        if options.has("from-file"):
            return await self._from_file(group)
        if options.has("to-current"):
            return await self._current(group, partitions)
        if options.has("to-earliest"):
            return await self._at(partitions, EARLIEST)
        if options.has("to-latest"):
            return await self._at(partitions, LATEST)
        if options.has("to-datetime"):
            return await self._at_time(partitions, self._date_time())
        if options.has("shift-by"):
            return await self._shifted(group, partitions, options.number("shift-by") or 0)
        return await self._by_duration(partitions)

    async def committed_offsets(self, group: str) -> Offsets:
        """Fetch the offsets that the group has committed."""
        committed = await self._cluster.call(fetch_offsets(group, None), self._timeout_ms)
        return {name: commit.offset for name, commit in committed.items()}

    async def _by_duration(self, partitions: Sequence[TopicPartition]) -> Offsets:
        if not self._options.has("by-duration"):
            self._usage.end(f"Option '[reset-offsets]' requires one of the following scenarios: {_NAMES}")
        duration = duration_ms(self._options.text("by-duration") or "")
        return await self._at_time(partitions, Clock().now().wall_ms - duration)

    def _date_time(self) -> int:
        try:
            return parse_date_time_ms(self._options.text("to-datetime") or "")
        except JavaException as failure:
            raise runtime_failure(failure) from failure

    async def _shifted(self, group: str, partitions: Sequence[TopicPartition], shift: int) -> Offsets:
        committed = await self.committed_offsets(group)
        for name in partitions:
            if name not in committed:
                raise IllegalArgument(
                    f"Cannot shift offset for partition {name} since there is no current committed offset"
                )
        return await self._in_range({name: committed[name] + shift for name in partitions})

    async def _current(self, group: str, partitions: Sequence[TopicPartition]) -> Offsets:
        """Return each partition's committed offset, or its log end offset if nothing is committed."""
        committed = await self.committed_offsets(group)
        ends = await self._at([name for name in partitions if name not in committed], LATEST)
        return {name: committed[name] for name in partitions if name in committed} | ends

    async def _from_file(self, group: str) -> Offsets:
        if self._plan is None:
            path = self._options.text("from-file") or ""
            groups = self._options.texts("group")
            self._plan = read_plan(path, groups[0] if len(groups) == 1 else None)

        if group not in self._plan:
            print_error(f"No reset plan for group {group} found")
            return {}
        return await self._in_range(self._plan[group])

    async def _at_time(self, partitions: Sequence[TopicPartition], timestamp: int) -> Offsets:
        """Return the offset of each partition's first record at or after `timestamp`.

        If a partition has no such record, print a warning and use its log end offset.
        """
        offsets = await self._find(dict.fromkeys(partitions, timestamp))
        late = [
            topic_partition
            for topic_partition in hash_order(offsets, partition_hash)
            if offsets[topic_partition] < 0
        ]
        for topic_partition in late:
            sys.stdout.write(
                f"\nWarn: Partition {topic_partition.partition} from topic {topic_partition.topic} is empty. "
                "Falling back to latest known offset.\n"
            )
        return offsets | await self._at(late, LATEST)

    async def _at(self, partitions: Sequence[TopicPartition], timestamp: int) -> Offsets:
        return await self._find(dict.fromkeys(partitions, timestamp))

    async def _in_range(self, wanted: Mapping[TopicPartition, int]) -> Offsets:
        """Clamp each offset to the range between its log's start and end offsets."""
        starts = await self._at(list(wanted), EARLIEST)
        ends = await self._at(list(wanted), LATEST)

        clamped = {}
        for name in hash_order(wanted, partition_hash):
            offset = wanted[name]
            start = starts[name]
            end = ends[name]
            clamped[name] = end if offset > end else max(offset, start)
            if clamped[name] != offset:
                relation = "higher than latest" if offset > end else "lower than earliest"
                text = f"New offset ({offset}) is {relation} offset for topic partition {name}. "
                text += f"Value will be set to {clamped[name]}."
                log("WARN", text, "org.apache.kafka.tools.GroupOffsetsResetter")
        return clamped

    async def _find(self, timestamps: dict[TopicPartition, int]) -> Offsets:
        try:
            found = (await find_offsets(self._cluster, timestamps, timeout_ms=self._timeout_ms)).complete()
        except (ApiError, CallTimedOut) as error:
            raise runtime_failure(execution_failure(error)) from error
        return {name: result.offset for name, result in found.items()}
