"""Reads tiered storage from outside a broker. These functions may raise StoreUnavailable."""

from ottla.host.object_stores.urls import store_from_url
from ottla.host.ports import ObjectStore
from ottla.server.config.tiering import StoreSettings
from ottla.server.core.replication.throttle import Throttle
from ottla.server.core.tiering.layout import INDEXES, LOG, MANIFEST, object_key
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.tiering.objects import Objects

_DELETIONS_MAX = 1000


def open_tier(settings: StoreSettings, store: ObjectStore | None = None) -> Objects:
    """Return a reader for `store`, or else for the store in `settings`. May raise ConfigException."""
    unlimited = Throttle(windows=1, window_ms=1000)
    store = store or store_from_url(settings.url, settings.s3_options)
    return Objects(store, settings, Clock(), uploads=unlimited, downloads=unlimited, cluster_id="")


def mirror_owner(cluster_id: str) -> str:
    """Return the owner name for a cluster's mirror.

    The name isn't a cluster id, so brokers won't modify the mirror.
    """
    return f"the backup of {cluster_id}"


async def top_names(store: ObjectStore) -> list[str]:
    """Return a store's top-level names, ignoring dotfiles and `lost+found`."""
    return [name for name in await store.names("") if not name.startswith((".", "lost+found"))]


def keys_of(copy: RemoteSegmentMetadata) -> list[str]:
    stem = object_key("", copy, "")
    return [stem + suffix for suffix in (MANIFEST, INDEXES, LOG)]


async def has_topic(store: ObjectStore, key_prefix: str, copy: RemoteSegmentMetadata) -> bool:
    """Return whether a store contains anything in the directory for a segment's topic."""
    directory, _partition, _name = object_key(key_prefix, copy, "").rsplit("/", 2)
    return bool(await store.names(directory))


async def segment_keys(store: ObjectStore) -> set[str]:
    """Return the key of every object that belongs to a remote segment."""
    return {
        f"{topic}/{index}/{name}"
        for topic in await store.names("")
        if "-" in topic  # a hyphen separates the topic's name from its id
        for index in filter(str.isdecimal, await store.names(topic))
        for name in await store.names(f"{topic}/{index}")
        if name.endswith((MANIFEST, INDEXES, LOG))
    }


async def delete_all(store: ObjectStore, keys: set[str]) -> None:
    ordered = sorted(keys)
    for start in range(0, len(ordered), _DELETIONS_MAX):
        await store.delete(ordered[start : start + _DELETIONS_MAX])
