"""Assembles a broker's tiered storage from its configuration."""

from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from pathlib import Path

from ottla.config.config_exception import ConfigException
from ottla.host.object_stores.directory import make_directory
from ottla.host.object_stores.urls import store_from_url
from ottla.host.ports import StoreUnavailable
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.tiering import metadata_topic_settings, store_settings
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.replication.throttle import Throttle
from ottla.server.node.roles.resources import Resources
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.tiering.abandoned_copies import AbandonedCopies
from ottla.server.runtime.tiering.downloads import Downloads
from ottla.server.runtime.tiering.manager import RemoteLogManager
from ottla.server.runtime.tiering.metadata_topic import MetadataTopic
from ottla.server.runtime.tiering.objects import Objects
from ottla.server.runtime.tiering.problems import Problems
from ottla.server.runtime.tiering.tier import Tier


def build_tiering(
    resources: Resources,
    cluster_id: str,
    image: Callable[[], MetadataImage],
    channels: BrokerChannels,
    create_topics: Callable[[Iterable[CreatableTopic]], None],
    catch_up: Callable[[], Awaitable[bool]],
) -> RemoteLogManager:
    """Build the broker's remote log manager. The object store doesn't have to be reachable yet.

    Raises StorageError if the keys or a required package are missing.
    """
    values = resources.config.values
    broker = resources.config.node_id
    clock = resources.platform.clock
    settings = store_settings(values)
    uploads = _throttle(values, "copy")
    downloads = _throttle(values, "fetch")

    try:
        store = resources.platform.object_store or store_from_url(settings.url, settings.s3_options)
        objects = Objects(store, settings, clock, uploads, downloads, cluster_id=cluster_id)
    except (ConfigException, StoreUnavailable) as error:
        raise StorageError(str(error)) from None

    problems = Problems(clock)
    tier = Tier(
        objects=objects,
        downloads=Downloads(objects, problems, clock, resources.tasks),
        metadata=MetadataTopic(
            broker, metadata_topic_settings(values), image, create_topics, channels, clock
        ),
        problems=problems,
        clock=clock,
        interval_s=values.number("remote.log.manager.task.interval.ms") / 1000,
    )
    abandoned = AbandonedCopies(tier, image, catch_up)
    manager = RemoteLogManager(broker, tier, abandoned, channels, resources.platform.entropy, resources.tasks)

    def apply_config(values: BrokerValues) -> None:
        uploads.bytes_per_s = values.number("remote.log.manager.copy.max.bytes.per.second")
        downloads.bytes_per_s = values.number("remote.log.manager.fetch.max.bytes.per.second")
        tier.downloads.wait_ms_max = values.number("remote.fetch.max.wait.ms")
        manager.prefers_longest_prefix = values.flag("follower.fetch.last.tiered.offset.enable")

    resources.configs.follow(apply_config)
    return manager


def prepare_store(resources: Resources, image: MetadataImage) -> None:
    """Create the object store's directory, unless a topic is already tiered.

    If a topic is already tiered, a missing directory may be an unmounted network share, and any segments
    written to the mount point would be lost.
    """
    url = store_settings(resources.config.values).url
    is_directory = resources.platform.object_store is None and not url.startswith("s3://")
    is_used = any(image.configs.is_tiered(topic.name) for topic in image.topics.sorted_by_name())
    if is_directory and not is_used:
        with suppress(OSError):  # reported by the first upload; other topics keep working
            make_directory(Path(url).absolute())


def _throttle(values: BrokerValues, direction: str) -> Throttle:
    prefix = f"remote.log.manager.{direction}.quota.window."
    return Throttle(values.number(f"{prefix}num"), 1000 * values.number(f"{prefix}size.seconds"))
