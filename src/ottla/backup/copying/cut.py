"""Reads the offsets at which a restore point ends.

The cluster keeps running during a backup, and we can't read all end offsets at the same instant. Instead, we
rely on order: if one topic refers to another, we read the referring topic's end first. Whatever it refers to
was written earlier, so the later reading includes it.

Invariants:

- Group positions are read before the data, so a restored group is never ahead of its topics.
- Connect's source offsets are read before the records, and the records before their schemas, provided that
  the topics follow the naming rule below.
- Each sample lies strictly between two readings of `__transaction_state`. This lets `recovery_line.py` tell
  whether a producer was committing while the sample was taken.

For example, a group has committed offset 100 when we read the positions, and its topic has reached 120 when
we read the data. After a restore, the group resumes at 100. It may repeat records, but doesn't skip any.

Reading everything concurrently could capture the topic at 100 and the group at 120, beyond the restored log's
end. In the same way, a source connector could resume after records that the backup doesn't contain.

The naming rule: Connect's offsets topics and schema topics are ordinary topics, so `_stage` recognizes them
only by name, ignoring case. Topics whose name contains "offset" are read in the first stage, other topics
whose name contains "schema" in the last, and all remaining topics in between. There is no order within a
stage. Nothing detects a topic that the rule puts in the wrong stage:

- A Connect offsets topic without "offset" in its name is read together with the data, or even after it. The
  restored offsets can then be ahead of the restored records, so a source connector skips the missing records.
- A data topic with "offset" in its name is read together with Connect's offsets. A source connector that
  writes to this topic can skip records in the same way.
- A data topic with "schema" in its name is read together with the schemas, and a schema topic without that
  word is read together with the data. In both cases, a restored record can refer to a schema that the restore
  point doesn't contain.

Only writes made while the ends are being read are at risk. Group positions don't depend on this rule, because
their topics have fixed names.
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
    """A sequence of end offset readings, each taken strictly after the previous one."""

    positions: Offsets
    """The end offsets of the topics that store group positions. They are read first, so that no group is
    ahead of its data."""
    samples: list[Sample]
    ends: Offsets


async def read_cut(
    leaders: Leaders,
    partitions: Collection[TopicPartition],
    busy: Collection[TopicPartition],
    sampling_s: float,
) -> Cut:
    """Read a cut of `partitions`.

    The offsets are read in this order:

    1. the topics that store group positions,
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


def _stage(partition: TopicPartition) -> int:
    """Return the stage in which to read a partition's end, judging only by the topic's name.

    Connect's source offsets refer to records, and records refer to schemas. A name that contains "offset" (in
    any case) therefore goes first, and any other name that contains "schema" goes last. A misleading name
    puts a topic in the wrong stage, so that a restored connector may skip records, or a restored record may
    be missing its schema. See the module docstring for details.
    """
    name = partition.topic.lower()
    if "offset" in name:
        return 0
    return 2 if "schema" in name else 1
