"""The resources that all of a broker's tiered partitions share."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.tiering.downloads import Downloads
from ottla.server.runtime.tiering.metadata_topic import MetadataTopic
from ottla.server.runtime.tiering.objects import Objects
from ottla.server.runtime.tiering.problems import Problems

DELETIONS_MAX: Final = 100
"""The maximum number of remote segments that a single `Tier.delete` call accepts."""
_CHECKS_MAX: Final = 4
"""Limits memory use at startup, when every partition checks a remote segment at the same time."""


@dataclass(slots=True)
class Tier:
    """The object store, together with the topic that lists its remote segments."""

    objects: Objects
    downloads: Downloads
    metadata: MetadataTopic
    problems: Problems
    clock: Clock
    interval_s: float
    """The value of `remote.log.manager.task.interval.ms`, in seconds."""
    _check_slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(_CHECKS_MAX))

    async def check(self, copy: RemoteSegmentMetadata) -> int:
        """Read a segment's indexes and last block with this broker's keys. Return the number of bytes read.

        Returns 0 if the segment has just expired. Raises PeerUnavailable, StoreUnavailable and
        CorruptRemoteSegment.
        """
        try:
            async with self._check_slots:
                stored = await self.objects.open(copy)
                count = stored.manifest.block_count
                block = await self.objects.block(copy, stored, count - 1) if count else b""
        except CorruptRemoteSegment:
            catalog = await self.metadata.read(self.metadata.index_of(copy.partition))
            if catalog.state_of(copy) is CopyState.FINISHED:
                raise
            return 0
        return sum(map(len, stored.indexes)) + len(block)

    async def delete(self, copies: Sequence[RemoteSegmentMetadata]) -> None:
        """Delete some of one partition's remote segments. Raises PeerUnavailable, StoreUnavailable.

        An object is never deleted while it is listed as readable, and never unlisted while it still exists.
        """
        assert 0 < len(copies) <= DELETIONS_MAX, "the records fit into one batch"
        if readable := [copy for copy in copies if copy.state is not CopyState.DELETING]:
            await self.metadata.update(readable, CopyState.DELETING)
        await self.objects.delete(copies)
        await self.metadata.update(copies, CopyState.DELETED)
