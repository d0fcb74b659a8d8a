"""Reads the offsets at which a restore point ends.

The cluster keeps running during a backup, and we can't read all end offsets at the same instant. Instead, we
rely on order: if one topic refers to another, we read the referring topic's end first. Whatever it refers to
was written earlier, so the later reading includes it.

Invariants:

- Group positions are read before the data, so a restored group is never ahead of its topics.
- Connect's source offsets are read before the records, and the records before their schemas.
- Each sample lies strictly between two readings of `__transaction_state`. This lets `recovery_line.py` tell
  whether a producer was committing while the sample was taken.

For example, a group has committed offset 100 when we read the positions, and its topic has reached 120 when
we read the data. After a restore, the group resumes at 100. It may repeat records, but doesn't skip any.

Reading everything concurrently could capture the topic at 100 and the group at 120, beyond the restored log's
end. In the same way, a source connector could resume after records that the backup doesn't contain.

Connect's offsets topics and schema topics can have any name, so we recognize them by the keys that we have
copied (`topic_contents.py`). That leaves the moment when such a topic receives its first record:

- A compacted topic that is still empty is read after the data. If a record uses the very first schema, the
  cut then includes that schema.
- If the records in a cut move a topic to another stage, the cut was read in the wrong order, and `series.py`
  reads a new one.

Reading all compacted topics first would be simpler. However, a source connector may write to a compacted
topic too, which would then be read together with the connector's offsets.
"""

import asyncio
from collections.abc import Collection, Mapping, Set
from enum import IntEnum, auto
from typing import NamedTuple

from ottla.backup.copying.leaders import Leaders
from ottla.backup.copying.recovery_line import Offsets, Sample
from ottla.backup.repository.manifest import POSITION_TOPICS, Contents, Manifest, TopicCopy
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import TRANSACTION_STATE_TOPIC, is_internal


class Stage(IntEnum):
    """The order in which the topics' end offsets are read. There is no order within a stage."""

    POSITIONS = auto()
    SOURCE_OFFSETS = auto()
    DATA = auto()
    EMPTY_COMPACTED = auto()
    SCHEMAS = auto()


class Cut(NamedTuple):
    """A sequence of end offset readings, each taken strictly after the previous one."""

    positions: Offsets
    """The end offsets of the topics that store group positions. They are read first, so that no group is
    ahead of its data."""
    samples: list[Sample]
    ends: Offsets


def topic_stages(manifest: Manifest, compacted: Set[str]) -> dict[str, Stage]:
    """Return each topic's stage, judging by the records that have been copied so far."""
    return {
        name: _stage(name, topic, is_compacted=name in compacted) for name, topic in manifest.topics.items()
    }


def _stage(name: str, topic: TopicCopy, *, is_compacted: bool) -> Stage:
    if name in POSITION_TOPICS:
        return Stage.POSITIONS
    if topic.contents is Contents.SOURCE_OFFSETS:
        return Stage.SOURCE_OFFSETS
    if topic.contents is Contents.SCHEMAS:
        return Stage.SCHEMAS
    return Stage.EMPTY_COMPACTED if is_compacted and topic.is_empty and not is_internal(name) else Stage.DATA


async def read_cut(
    leaders: Leaders,
    partitions: Collection[TopicPartition],
    stages: Mapping[str, Stage],
    busy: Collection[TopicPartition],
    sampling_s: float,
) -> Cut:
    """Read a cut of `partitions`.

    The offsets are read in this order:

    1. the topics that store group positions,
    2. the samples, which show between which offsets each transaction was committed,
    3. the ends of all data partitions, in the order of their topics' `stages`.
    """
    states = [partition for partition in partitions if partition.topic == TRANSACTION_STATE_TOPIC]
    data = [partition for partition in partitions if partition.topic != TRANSACTION_STATE_TOPIC]

    positions = await leaders.offsets(partition for partition in data if partition.topic in POSITION_TOPICS)
    samples, state_ends = await _read_samples(
        leaders, states=states, data=data, busy=busy, sampling_s=sampling_s
    )

    ends = dict(state_ends)
    # Each stage must finish before the next one starts, so don't gather these requests.
    for stage in Stage:
        ends |= await leaders.offsets(partition for partition in data if stages[partition.topic] is stage)
    return Cut(positions, samples, ends)


async def _read_samples(
    leaders: Leaders,
    *,
    states: list[TopicPartition],
    data: list[TopicPartition],
    busy: Collection[TopicPartition],
    sampling_s: float,
) -> tuple[list[Sample], Offsets]:
    """Read the ends of `states` and `data` alternately. Return the samples and the final state ends.

    The first sample covers all partitions. We then spend `sampling_s` sampling only the `busy` partitions,
    which have seen recent transactions. These requests are small enough to fit between two commits, even if
    the producer is fast.
    """
    busy_states = [partition for partition in states if partition in busy]
    busy_data = [partition for partition in data if partition in busy]

    state_readings = [await leaders.offsets(states)]
    data_readings = [await leaders.offsets(data)]
    loop = asyncio.get_running_loop()
    deadline_s = loop.time() + sampling_s
    while busy_states and loop.time() < deadline_s:
        state_readings.append(await leaders.offsets(busy_states))
        data_readings.append(await leaders.offsets(busy_data))
    state_readings.append(await leaders.offsets(states))

    # Only the first and last readings cover all of `states`, so use them to fill in the other readings.
    first = state_readings[0]
    last = state_readings[-1]
    samples = [
        Sample(first | before, reading, last | after)
        for before, reading, after in zip(state_readings, data_readings, state_readings[1:], strict=False)
    ]
    return samples, last
