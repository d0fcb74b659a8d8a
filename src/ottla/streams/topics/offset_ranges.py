"""Finds the start and end offsets of an application's partitions.

Topics can be deleted and recreated, and their records can expire, so an application's consumers never reset
their own positions. Each position pairs an offset with a topic id. If a position no longer exists, the
consumer raises one of the `POSITION_LOST` errors, and the application looks up the offset ranges again.
"""

import logging
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.fetcher import NoOffsetForPartition, OffsetOutOfRange
from ottla.client.core.consumer.settings import EARLIEST, LATEST
from ottla.protocol.ids import TopicPartition

POSITION_LOST: Final = (OffsetOutOfRange, NoOffsetForPartition)
_INCOMPLETE: Final = (
    "Offsets %d to %d of %s were deleted, so state restored from this topic may be missing keys. Set "
    "cleanup.policy=compact on the topic."
)
_log = logging.getLogger("ottla.streams")


class OffsetRange(NamedTuple):
    """A partition's offsets, from `start` (inclusive) to `end` (exclusive)."""

    topic_id: bytes
    start: int
    end: int


async def find_offset_ranges(
    cluster: Cluster, partitions: Collection[TopicPartition], *, read_committed: bool = False
) -> dict[TopicPartition, OffsetRange]:
    """Return the offset ranges, once all partitions exist and have a leader. Raises ApiError."""
    while True:
        starts = await wait_for_offsets(cluster, dict.fromkeys(partitions, EARLIEST))
        ids = {partition: cluster.view.topic_id(partition.topic) for partition in partitions}
        ends = await wait_for_offsets(
            cluster, dict.fromkeys(partitions, LATEST), read_committed=read_committed
        )
        if all(cluster.view.topic_id(partition.topic) == id_ for partition, id_ in ids.items()):
            return {
                partition: OffsetRange(ids[partition], starts[partition], ends[partition])
                for partition in partitions
            }


async def wait_for_offsets(
    cluster: Cluster, timestamps: Mapping[TopicPartition, int], *, read_committed: bool = False
) -> dict[TopicPartition, int]:
    """Call `find_offsets` until all leaders have responded. Raises ApiError."""
    while True:
        try:
            found = (await find_offsets(cluster, timestamps, read_committed=read_committed)).complete()
        except CallTimedOut as error:
            _log.warning(
                "Can't look up the offsets of %s. Retrying: %s", ", ".join(map(str, timestamps)), error
            )
            continue
        return {partition: result.offset for partition, result in found.items()}


def changelog_ids(view: ClusterView, topic_ids: Iterable[bytes]) -> str:
    """Return a string that identifies the cluster and the topics that state is read from.

    The cluster id is included because it changes when the cluster is restored.
    """
    return " ".join(sorted({f"{view.cluster_id}/{topic_id.hex()}" for topic_id in topic_ids}))


def warn_if_incomplete(changelog: TopicPartition, restored: int, start: int) -> None:
    """Log a warning if the changelog has lost records between the `restored` offset and its `start`."""
    if restored < start:
        _log.warning(_INCOMPLETE, restored, start - 1, changelog)
