"""Checks that a restored broker could read its history using its own store settings and key pairs."""

import asyncio
from collections import deque
from typing import Final

from ottla.backup.errors import BackupError
from ottla.backup.mirror.claims import is_mirror_of
from ottla.backup.mirror.stores import mirror_owner, open_tier
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.config.config_exception import ConfigException
from ottla.host.object_stores.urls import store_from_url
from ottla.host.ports import ObjectStore, StoreUnavailable
from ottla.server.config.tiering import URL, StoreSettings, has_tiered_storage, store_settings
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.runtime.tiering.objects import Objects

_TIMEOUT_S: Final = 15


class TierCheck:
    """Checks that a node can read its mirrored segments.

    It probes the oldest and newest segments in each new list, and then one more segment on each call.
    """

    def __init__(self, node: NodeToRestore, mirror_of: str, *, is_standby: bool = False) -> None:
        """Require the node's store to be the mirror of cluster `mirror_of`, not that cluster's own store.

        A restore also accepts a mirror that was already handed over, because a node may be restored late, or
        the first restore point chosen may have been the wrong one.
        """
        self._node = node
        self._mirror_of = mirror_of
        self._is_standby = is_standby
        self._store = node.object_store
        self._objects: Objects | None = None
        self._history_object = ""
        self._copies: list[RemoteSegmentMetadata] = []
        self._due = deque[RemoteSegmentMetadata]()
        self._turn = 0

    async def problem(self, cluster: NewCluster) -> str:
        """Return why the node can't read its history, or "" if it can. Failed segments are retried."""
        config = self._node.config
        if "broker" not in config.roles or not cluster.is_tiered:
            return ""

        try:
            async with asyncio.timeout(_TIMEOUT_S):
                await self._check(cluster)
        except (BackupError, ConfigException, StoreUnavailable, CorruptRemoteSegment, TimeoutError) as error:
            cause = str(error) or "Its store is not responding."
            return f"Node {config.node_id} can't read the history of the tiered topics. {cause}"
        return ""

    async def _check(self, cluster: NewCluster) -> None:
        values = self._node.config.values
        if not has_tiered_storage(values):
            raise ConfigException(f"Set {URL} to the backup's mirror.")

        settings = store_settings(values)
        store = self._store = self._store or store_from_url(settings.url, settings.s3_options)
        objects = self._objects = self._objects or open_tier(settings, store)
        owner = await objects.owner()
        if owner not in (mirror_owner(self._mirror_of), cluster.id):
            await require_mirror(settings, store, self._mirror_of)
        if self._is_standby and owner != mirror_owner(self._mirror_of):
            raise BackupError("The mirror was handed over to a restored cluster.")

        if cluster.manifest.history_object != self._history_object:
            self._history_object = cluster.manifest.history_object
            self._copies = sorted(cluster.remote_copies, key=lambda copy: copy.max_timestamp)
            failed = [copy for copy in self._due if copy in self._copies]
            self._due = deque(failed[:1] + self._copies[:1] + self._copies[-1:])
        elif self._copies and not self._due:
            self._turn += 1
            self._due.append(self._copies[self._turn % len(self._copies)])

        while self._due:
            await objects.open(self._due[0])
            self._due.popleft()


async def require_mirror(settings: StoreSettings, store: ObjectStore, cluster_id: str) -> None:
    """Raise BackupError unless the store is the cluster's mirror. May raise StoreUnavailable."""
    if not await is_mirror_of(store, cluster_id, settings.key_prefix):
        raise BackupError(
            f"The store {settings.url} is not the mirror: the mirror's `owner` object contains "
            f"`{mirror_owner(cluster_id)}`. Set {URL} to the backup's --mirror."
        )
