"""Offsets stored outside the cluster, which are only valid in the cluster that they came from."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.client.core.restored_cluster import ClusterRestored
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import is_restored

Offsets = Mapping[TopicPartition, int | tuple[int, str]]
"""The next offset to read in each partition, ideally paired with the id of the cluster that it came from."""


class StoredOffset(NamedTuple):
    """The next offset to read, and the id of the cluster that it came from, if known."""

    offset: int
    cluster_id: str = ""


def stored_offsets_of(offsets: Offsets) -> dict[TopicPartition, StoredOffset]:
    """Convert the result of the user's `stored_offsets` function. Raises TypeError if it is invalid."""
    converted = {}
    for partition, stored in offsets.items():
        match stored:
            case int(offset):
                converted[partition] = StoredOffset(offset)
            case (int(offset), str() | None as cluster_id):
                converted[partition] = StoredOffset(offset, cluster_id or "")
            case _:
                raise TypeError(
                    f"stored_offsets must map {partition} to an offset, or to (offset, cluster id)."
                )
    return converted


def is_foreign(stored_id: str, cluster_id: str) -> bool:
    """Return whether stored state comes from another cluster.

    State without a cluster id counts as foreign if this cluster was restored from a backup.
    """
    return stored_id != cluster_id if stored_id else is_restored(cluster_id)


def check_cluster(offsets: Mapping[TopicPartition, StoredOffset], cluster_id: str, advice: str) -> None:
    """Raise ClusterRestored if an offset is from another cluster. Offset 0 is always safe to use."""
    if foreign := [
        f"{partition} at {stored.offset}"
        for partition, stored in sorted(offsets.items())
        if stored.offset and is_foreign(stored.cluster_id, cluster_id)
    ]:
        remedy = (
            "It was restored from a backup, so new records reuse the offsets of the lost records. To "
            "confirm an offset, lower it to the partition's restored end offset if it is higher, and store "
            "this cluster's id with it. The restore command printed these end offsets; partitions that it "
            "didn't list end at 0."
            if is_restored(cluster_id)
            else "Check the bootstrap servers. To read this cluster from the beginning, delete the offsets."
        )
        raise ClusterRestored(
            ErrorCode.INCONSISTENT_CLUSTER_ID,
            f"These offsets were not stored with the id of the cluster {cluster_id}: {', '.join(foreign)}. "
            f"{remedy} {advice}",
        )
