"""A sink that has stored offset 9 from a lost cluster for every partition."""

from collections.abc import Sequence

from ottla.client import TopicPartition
from ottla.client.core.stored_offset import StoredOffset
from ottla.connect import Sink, SinkRecord
from ottla.connect.api.confirmation import Confirmation

_STORED = StoredOffset(9, "first")


class Ahead(Sink):
    async def stored_offsets(
        self, partitions: Sequence[TopicPartition]
    ) -> dict[TopicPartition, StoredOffset]:
        return dict.fromkeys(partitions, _STORED)

    async def confirm_offsets(self, confirmation: Confirmation) -> None:
        for partition in confirmation.ends:
            confirmation.confirm(partition, _STORED)

    async def write(self, records: Sequence[SinkRecord]) -> None:
        raise AssertionError("the task never runs")
