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
"""

import asyncio
from collections.abc import Collection
from itertools import groupby
from typing import NamedTuple

from ottla.backup.copying.leaders import Leaders
from ottla.backup.copying.recovery_line import Offsets, Sample
from ottla.backup.repository.manifest import POSITION_TOPICS
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import TRANSACTION_STATE_TOPIC


class Cut(NamedTuple):
    """Readings of end offsets, each strictly after the one before."""

    positions: Offsets
    """The ends of the topics with the positions of groups. They come first, so no group is ahead of data."""
    samples: list[Sample]
    ends: Offsets


async def read_cut(
    leaders: Leaders,
    partitions: Collection[TopicPartition],
    busy: Collection[TopicPartition],
    sampling_s: float,
) -> Cut:
    """Read a cut of `partitions`.

    The readings have this order:

    1. the topics with the positions of groups,
    2. the samples, which show between which offsets each transaction was committed,
    3. the ends of all data partitions.
    """
    states = [partition for partition in partitions if partition.topic == TRANSACTION_STATE_TOPIC]
    data = [partition for partition in partitions if partition.topic != TRANSACTION_STATE_TOPIC]

    positions = await leaders.offsets(partition for partition in data if partition.topic in POSITION_TOPICS)
    samples, state_ends = await _read_samples(
        leaders, states=states, data=data, busy=busy, sampling_s=sampling_s
    )
    ends = dict(state_ends)
    # Each stage must finish before the next one starts, so don't gather these requests.
    for _, stage in groupby(sorted(data, key=_stage), _stage):
        ends |= await leaders.offsets(stage)
    return Cut(positions, samples, ends)


async def _read_samples(
    leaders: Leaders,
    *,
    states: list[TopicPartition],
    data: list[TopicPartition],
    busy: Collection[TopicPartition],
    sampling_s: float,
) -> tuple[list[Sample], Offsets]:
    """Read the ends of `states` and of `data` in turn. Return the samples, and the last ends of `states`.

    The first sample has all partitions. For `sampling_s`, more samples are taken of the `busy` partitions,
    which had transactions recently. These requests are small, so they fit between two commits of a fast
    producer.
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

    # Only the first and the last reading have all of `states`. They fill the gaps of those between them.
    first = state_readings[0]
    last = state_readings[-1]
    samples = [
        Sample(first | before, reading, last | after)
        for before, reading, after in zip(state_readings, data_readings, state_readings[1:], strict=False)
    ]
    return samples, last


def _stage(partition: TopicPartition) -> int:
    """Order partitions so that a record is never copied without an earlier record that it refers to.

    Connect's source offsets refer to records, and records refer to schemas. Only their names reveal these
    topics. Any order is valid for other topics, so a name that matches by accident does no harm.
    """
    name = partition.topic.lower()
    return 0 if "offset" in name else 2 if "schema" in name else 1
