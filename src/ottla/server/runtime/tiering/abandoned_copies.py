"""Deletes the remote segments of topics that have been deleted or are no longer tiered.

The leader of each `__remote_log_metadata` partition does this for every segment listed in that partition,
even if all of the deleted topic's replicas were down. Those replicas also delete segments, because that
leader may be an Apache Kafka broker.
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
    """A broker's background task for deleting abandoned remote segments."""

    def __init__(
        self, tier: Tier, image: Callable[[], MetadataImage], catch_up: Callable[[], Awaitable[bool]]
    ) -> None:
        """`catch_up` returns True once `image` includes everything committed before the call."""
        self._tier = tier
        self._image = image
        self._catch_up = catch_up
        self.ended: dict[PartitionId, None] = {}
        """Partitions that used to be tiered on this broker, and may still have remote segments."""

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
        """Delete the abandoned segments in one metadata partition, and return whether all are gone."""
        try:
            catalog = await self._tier.metadata.read(index)
            for partition in filter(self._is_abandoned, catalog.partitions):
                copies = catalog.copies(partition)
                for start in range(0, len(copies), DELETIONS_MAX):
                    # A stale image would make a new or newly tiered topic look abandoned too.
                    if not (await self._catch_up() and self._is_abandoned(partition)):
                        return False
                    await self._tier.delete(copies[start : start + DELETIONS_MAX])
            await self._delete_late_uploads(catalog)
        except PeerUnavailable:
            return False
        except StoreUnavailable as error:
            self._tier.problems.report("Abandoned copies remain in the store.", error)
            return False
        return True

    async def _delete_late_uploads(self, catalog: Catalog) -> None:
        """Delete interrupted uploads a second time, in case a replaced leader kept uploading.

        Listing the store to find them would be unsafe, because a restored cluster has the same topic ids as
        the original.
        """
        for copy, deleted_ms in list(catalog.interrupted.items()):
            if self._tier.clock.now().wall_ms - deleted_ms >= _LATE_UPLOAD_MS:
                await self._tier.objects.delete([copy])
                del catalog.interrupted[copy]

    def _is_abandoned(self, partition: PartitionId) -> bool:
        image = self._image()
        return image.topics.by_id(partition.topic_id) is None or not image.configs.is_tiered(partition.topic)
