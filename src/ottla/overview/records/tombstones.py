"""Finds the partitions in which a key needs a tombstone.

A key can be in any partition, because librdkafka hashes keys differently and adding partitions changes the
mapping.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.reading import read_raw_step
from ottla.overview.records.scanning.chunks import RecordFilter
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.leaders import Leaders, unavailable_notices
from ottla.overview.records.scanning.opening import Selection, open_cursor
from ottla.protocol.errors import KafkaError
from ottla.protocol.murmur2 import partition_for_key


class TombstonePlan(NamedTuple):
    """The tombstones needed to delete a set of keys from a topic."""

    partitions: dict[bytes, set[int]]
    """For each key, its default partition plus any other partitions that hold a value for the key.
    Unavailable partitions are omitted."""
    gaps: list[str]
    """The reasons why a key might remain in other partitions."""


async def plan_tombstones(
    cluster: Cluster, topic: str, keys: Iterable[bytes], on_progress: Callable[[int, int], None]
) -> TombstonePlan:
    """Scan a topic once for all the keys, calling `on_progress` with the offsets read and the total.

    Raises NotFound or KafkaError if the topic can't be described.
    """
    leaders = await Leaders.of(cluster, topic)
    count = len(leaders.topic.partitions)
    plan = TombstonePlan({key: {partition_for_key(key, count)} for key in keys}, [])

    if count > 1 and plan.partitions:
        try:
            await _scan(leaders, plan, on_progress)
        except (KafkaError, ReadRefused) as error:
            plan.gaps.append(f"The topic can't be read: {error}")

    offline = {partition for partition in range(count) if leaders.leader(partition) == NO_LEADER}
    return TombstonePlan(
        {key: partitions - offline for key, partitions in plan.partitions.items()},
        list(dict.fromkeys([*plan.gaps, *unavailable_notices(offline)])),
    )


async def _scan(leaders: Leaders, plan: TombstonePlan, on_progress: Callable[[int, int], None]) -> None:
    """Find every partition that contains one of the keys, and add it to the plan.

    Records in open transactions count too.
    """

    def note(records: list[RawRecord]) -> list[RawRecord]:
        for record in records:
            if record.key in plan.partitions and record.value is not None:
                plan.partitions[record.key].add(record.partition)
        return []

    cursor, notices = await open_cursor(leaders, Selection(is_backwards=False, is_committed_only=False))
    plan.gaps.extend(notices)
    while cursor.remaining:
        _, notices = await read_raw_step(
            leaders, cursor, RecordFilter(note, limit=1, is_committed_only=False)
        )
        plan.gaps.extend(notices)
        on_progress(cursor.total - cursor.remaining, cursor.total)
