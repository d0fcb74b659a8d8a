"""Decides how many tasks and internal topics a topology needs (`InternalTopicManager`)."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from enum import IntEnum
from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.streams_topology import InternalTopic, Topology

_SHOWN_TOPICS: Final = 3
_EXTRA_TASKS_MAX: Final = 5_000
"""The maximum number of tasks that a topology may have beyond one per source partition.

Kafka Streams never needs extra tasks, because it reads each topic only once.
"""
PartitionCounter = Callable[[str], int | None]
"""Returns a topic's partition count, or None if the topic doesn't exist."""


class StreamsStatusCode(IntEnum):
    """The problems that an application can have, using the status codes from Kafka's responses."""

    STALE_TOPOLOGY = 0
    MISSING_SOURCE_TOPICS = 1
    INCORRECTLY_PARTITIONED_TOPICS = 2
    MISSING_INTERNAL_TOPICS = 3
    SHUTDOWN_APPLICATION = 4
    ASSIGNMENT_DELAYED = 5
    MISSING_CLIENT_TAGS = 6


class Problem(NamedTuple):
    """The reason why the application can't run yet."""

    status: StreamsStatusCode
    detail: str


class TopicPlan(NamedTuple):
    """The tasks and internal topics that a topology needs."""

    task_counts: Mapping[str, int]
    """The number of tasks for each subtopology, sorted by id. Empty if there is a problem with the existing
    topics."""
    missing: tuple[InternalTopic, ...] = ()
    """The topics that must be created, with their partition counts."""
    partition_counts: Mapping[str, int] = {}  # a shared default is safe, as a Mapping is read-only
    """The partition count of each internal topic. Empty unless all of them exist."""
    problem: Problem | None = None


class _IncompatibleTopics(Exception):
    """The existing topics don't fit the topology."""

    def __init__(self, status: StreamsStatusCode, detail: str) -> None:
        super().__init__(detail)
        self.problem = Problem(status, detail)


def plan_topics(topology: Topology, existing: PartitionCounter) -> TopicPlan:
    """Return the plan for a topology. Raises ApiError (STREAMS_INVALID_TOPOLOGY) if it can never work."""
    try:
        return _plan(topology, existing)
    except _IncompatibleTopics as incompatible:
        return TopicPlan({}, problem=incompatible.problem)


def _plan(topology: Topology, existing: PartitionCounter) -> TopicPlan:
    _check_structure(topology)
    sources = {name for subtopology in topology.subtopologies for name in subtopology.source_topics}
    absent = sorted(name for name in sources if existing(name) is None)
    if absent:
        raise _IncompatibleTopics(
            StreamsStatusCode.MISSING_SOURCE_TOPICS, f"Source topics {_names(absent)} are missing."
        )

    decided = _repartition_counts(topology, existing)

    def count(name: str) -> int:
        existing_count = existing(name)
        return decided[name] if existing_count is None else existing_count

    repartitioned = [
        topic for subtopology in topology.subtopologies for topic in subtopology.repartition_source_topics
    ]
    fixed = {topic.name for topic in repartitioned if topic.partitions}
    flexible = {topic.name for topic in repartitioned if not topic.partitions}
    for subtopology in topology.subtopologies:
        for topics in subtopology.copartitioned():
            decided |= _copartitioned(topics, topics & fixed, topics & flexible, count)

    task_counts = {
        subtopology.id: max(map(count, subtopology.sources)) for subtopology in topology.subtopologies
    }
    needed = {
        topic.name: topic._replace(partitions=partitions)
        for subtopology in topology.subtopologies
        for topics, partitions in (
            *(
                ((topic,), topic.partitions or decided[topic.name])
                for topic in subtopology.repartition_source_topics
            ),
            (subtopology.state_changelog_topics, task_counts[subtopology.id]),
        )
        for topic in topics
    }

    missing = _find_missing(needed.values(), existing)
    if missing:
        names = _names(topic.name for topic in missing)
        problem = Problem(StreamsStatusCode.MISSING_INTERNAL_TOPICS, f"Internal topics are missing: {names}")
        return TopicPlan(task_counts, missing, problem=problem)

    partitions = sum(
        map(count, {name for subtopology in topology.subtopologies for name in subtopology.sources})
    )
    if sum(task_counts.values()) > partitions + _EXTRA_TASKS_MAX:
        raise _invalid("Too many subtopologies read the same topics.")
    return TopicPlan(
        task_counts, partition_counts={topic.name: topic.partitions for topic in needed.values()}
    )


def _check_structure(topology: Topology) -> None:
    """Raise ApiError if the topology is malformed."""
    if len({subtopology.id for subtopology in topology.subtopologies}) < len(topology.subtopologies):
        raise _invalid("Several subtopologies have the same id.")
    for subtopology in topology.subtopologies:
        if not subtopology.sources:
            raise _invalid(f"No source topics found for subtopology {subtopology.id}")
        if any(topic.partitions < 0 for topic in subtopology.repartition_source_topics):
            raise _invalid("Number of partitions must be at least 1.")
        if not subtopology.has_valid_positions:
            raise _invalid(f"A copartition group of subtopology {subtopology.id} has an unknown topic.")
        if not all(subtopology.copartitioned()):
            raise _invalid(f"A copartition group of subtopology {subtopology.id} has no topics.")


def _repartition_counts(topology: Topology, existing: PartitionCounter) -> dict[str, int]:
    """Return the partition count of each repartition topic.

    By default, this is the largest partition count among the sources of the subtopology that writes the
    topic.
    """
    repartitioned = [
        topic for subtopology in topology.subtopologies for topic in subtopology.repartition_source_topics
    ]
    counts = {topic.name: topic.partitions for topic in repartitioned if topic.partitions}

    readers: dict[str, list[int]] = defaultdict(list)
    for index, subtopology in enumerate(topology.subtopologies):
        for name in subtopology.sources:
            readers[name].append(index)

    waiting = dict(enumerate(topology.subtopologies))
    candidates = set(waiting)
    while candidates:  # later rounds only revisit readers of newly resolved topics
        resolved: dict[str, int] = {}
        for index in sorted(candidates):
            source_counts = [
                counts[name] if name in counts else existing(name) for name in waiting[index].sources
            ]
            if numbers := [number for number in source_counts if number is not None]:
                sinks = [sink for sink in waiting.pop(index).repartition_sink_topics if sink not in counts]
                resolved |= dict.fromkeys(sinks, max(numbers))
        counts |= resolved
        candidates = {index for name in resolved for index in readers[name] if index in waiting}

    if any(
        sink not in counts for subtopology in waiting.values() for sink in subtopology.repartition_sink_topics
    ):
        raise _invalid(
            "Failed to compute number of partitions for all repartition topics. There may be loops in "
            "the topology that cannot be resolved."
        )
    if any(topic.name not in counts for topic in repartitioned):
        raise _invalid(
            "Failed to compute number of partitions for all repartition topics, because a repartition source "
            "topic is never used as a sink topic."
        )
    return counts


def _copartitioned(
    topics: set[str], fixed: set[str], flexible: set[str], count: Callable[[str], int]
) -> dict[str, int]:
    """Return the partition count that the `fixed` and `flexible` repartition topics must share."""
    others = {name: count(name) for name in sorted(topics - fixed - flexible)}
    required = others or {name: count(name) for name in sorted(fixed)}
    if len(set(required.values())) > 1:
        listed = ", ".join(f"{name}={number}" for name, number in required.items())
        raise _IncompatibleTopics(
            StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS,
            f"Following topics do not have the same number of partitions: [{{{listed}}}]",
        )

    common = max(required.values() or map(count, flexible))
    for name in sorted(fixed):
        if count(name) != common:
            raise _IncompatibleTopics(
                StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS,
                f"Number of partitions [{count(name)}] of repartition topic [{name}] doesn't match number of "
                f"partitions [{common}] of the source topic.",
            )
    return dict.fromkeys(fixed | flexible, common)


def _find_missing(needed: Iterable[InternalTopic], existing: PartitionCounter) -> tuple[InternalTopic, ...]:
    missing = []
    for topic in needed:
        actual = existing(topic.name)
        if actual is None:
            missing.append(topic)
        elif actual != topic.partitions:
            raise _IncompatibleTopics(
                StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS,
                f"Existing topic {topic.name} has different number of partitions: expected "
                f"{topic.partitions}, found {actual}",
            )
    return tuple(sorted(missing))


def _names(names: Iterable[str]) -> str:
    listed = list(names)
    more = len(listed) - _SHOWN_TOPICS
    return ", ".join(listed[:_SHOWN_TOPICS]) + (f" and {more} additional topics" if more > 0 else "")


def _invalid(message: str) -> ApiError:
    return ApiError(ErrorCode.STREAMS_INVALID_TOPOLOGY, message)
