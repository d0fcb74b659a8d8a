"""Deletes the copies of topics that were deleted, or are no longer tiered.

The leader of a partition of `__remote_log_metadata` does this for all copies that it lists, even if
all replicas of the topic were down. The topic's replicas help, because that leader may be Apache Kafka.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from ottla.host.ports import StoreUnavailable
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.records import PartitionId
from ottla.server.runtime.tiering.peer_requests import PeerUnavailable
from ottla.server.runtime.tiering.tier import DELETIONS_MAX, Tier

_LATE_UPLOAD_MS: Final = 3_600_000


class AbandonedCopies:
    """The cleaner of one broker."""

    def __init__(
        self, tier: Tier, image: Callable[[], MetadataImage], catch_up: Callable[[], Awaitable[bool]]
    ) -> None:
        """`catch_up` returns True once `image` has all metadata that was committed before the call."""
        self._tier = tier
        self._image = image
        self._catch_up = catch_up
        self.ended: dict[PartitionId, None] = {}
        """Partitions that were tiered on this broker, and may still have copies."""

    async def run(self) -> None:
        while True:
            await asyncio.sleep(self._tier.interval_s)
            for index in self._tier.metadata.led_indexes():
                await self._clean(index)
            for partition in list(self.ended):
                with suppress(PeerUnavailable):
                    if await self._clean(self._tier.metadata.index_of(partition)):
                        del self.ended[partition]

    async def _clean(self, index: int) -> bool:
        """Return whether this partition of the metadata topic lists no abandoned copies any more."""
        try:
            catalog = await self._tier.metadata.read(index)
            for partition in filter(self._is_abandoned, catalog.partitions):
                copies = catalog.copies(partition)
                for start in range(0, len(copies), DELETIONS_MAX):
                    # An old image would also lack a topic that is new, or has just become tiered.
                    if not (await self._catch_up() and self._is_abandoned(partition)):
                        return False
                    await self._tier.delete(copies[start : start + DELETIONS_MAX])
            await self._delete_late_uploads(catalog)
        except PeerUnavailable:
            return False
        except StoreUnavailable as error:
            self._tier.problems.report("Abandoned copies stay in the store.", error)
            return False
        return True

    async def _delete_late_uploads(self, catalog: Catalog) -> None:
        """Delete interrupted copies a second time, because a replaced leader may have gone on uploading.

        A listing of the store would be unsafe: a restored cluster has the same topic ids as its original.
        """
        for copy, deleted_ms in list(catalog.interrupted.items()):
            if self._tier.clock.now().wall_ms - deleted_ms >= _LATE_UPLOAD_MS:
                await self._tier.objects.delete([copy])
                del catalog.interrupted[copy]

    def _is_abandoned(self, partition: PartitionId) -> bool:
        image = self._image()
        return image.topics.by_id(partition.topic_id) is None or not image.configs.is_tiered(partition.topic)
