"""Confirms the offsets that a built-in sink stored in its target before the cluster was restored."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple, Protocol, runtime_checkable

from ottla.client.core.stored_offset import StoredOffset, is_foreign
from ottla.connect.api.connector import MaybeAsync
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import is_restored


class ConfirmedOffset(NamedTuple):
    """A stored offset that was confirmed after a restore.

    The target keeps the records that Kafka lost, which had the offsets from `offset` up to `previous`. It
    also receives the new records that reuse those offsets.
    """

    topic: str
    partition: int
    previous: int
    offset: int


@dataclass
class Confirmation:
    """Computes a sink's replacement offsets, and stands in for the task while the sink stores them."""

    connector: str
    cluster_id: str
    allows: Callable[[Path], bool]
    ends: Mapping[TopicPartition, Sequence[int]]
    """For each of the sink's partitions, the end offset after every restore, oldest first."""
    confirmed: dict[TopicPartition, ConfirmedOffset] = field(default_factory=dict)

    def confirm(self, partition: TopicPartition, stored: StoredOffset) -> StoredOffset | None:
        """Return the offset that the sink must store instead, or None if `stored` is valid."""
        if not (stored.offset and is_foreign(stored.cluster_id, self.cluster_id)):
            return None
        offset = min(stored.offset, self.ends[partition][-1 if is_restored(stored.cluster_id) else 0])
        self.confirmed[partition] = ConfirmedOffset(*partition, previous=stored.offset, offset=offset)
        return StoredOffset(offset, self.cluster_id)


@runtime_checkable
class ConfirmingSink(Protocol):
    """A sink that can replace its stored offsets."""

    def confirm_offsets(self, confirmation: Confirmation) -> MaybeAsync[None]:
        """Store the results of `confirmation.confirm`.

        This sink instance isn't open, but the connector's tasks may be running.
        """
