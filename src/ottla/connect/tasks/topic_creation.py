"""Creates a source's topics according to its creation groups (KIP-158), and the dead letter topic."""

import asyncio
import re
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from ottla.client.admin import Admin
from ottla.client.administering.topics import capped_replication_factor
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.core.call import ANYONE, Call
from ottla.client.dead_letters.creation import DEAD_LETTER_CONFIGS
from ottla.config.config_exception import ConfigException
from ottla.config.settings import Configurable, setting, with_prefix
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.snapshot_source import SnapshotSource
from ottla.connect.config.connector_config import Configured, SourceConfig
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.tasks.clients import admin_settings
from ottla.connect.tasks.steps import Interrupted, PendingOperations
from ottla.java.regex import compile_java
from ottla.protocol.errors import (
    AuthorizationFailed,
    ErrorCode,
    InvalidConfiguration,
    UnknownTopicOrPartition,
)
from ottla.protocol.wire.messages.describe_configs_request import DescribeConfigsRequest
from ottla.protocol.wire.messages.describe_configs_response import DescribeConfigsResponse

_PREFIX: Final = "topic.creation."
_SIZES: Final = ("partitions", "replication.factor")
_DEAD_LETTERS_FACTOR: Final = "errors.deadletterqueue.topic.replication.factor"
_WATCH_INTERVAL_S: Final = 1.0
_UNKNOWN_TOPIC: Final = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def _check_size(number: int) -> None:
    if number < 1 and number != -1:
        raise ValueError("Value must be positive, or -1 to use the broker's default")


def _compile_all(expressions: list[str]) -> list[re.Pattern[str]]:
    return [compile_java(expression) for expression in expressions]


class GroupConfig(Configurable):
    """The `topic.creation.NAME.*` settings. Any other setting with this prefix is a topic config."""

    partitions: int = setting(type="INT", check=_check_size)
    """The number of partitions. Use -1 for the brokers' default."""
    replication_factor: int = setting(type="SHORT", check=_check_size)
    """The number of replicas. Use -1 for the brokers' default."""
    include: list[str] = setting(default=[], check=_compile_all)
    """Regular expressions that match the topics in this group."""
    exclude: list[str] = setting(default=[], check=_compile_all)
    """Regular expressions for topics to exclude, even if they match `include`."""


class TopicCreationGroup(NamedTuple):
    """The settings for creating the topics that match a group's patterns."""

    partitions: int
    replication_factor: int | None
    """The number of replicas. If None, the topic gets 3 replicas, or one per broker in a smaller cluster."""
    configs: Mapping[str, str]
    include: list[re.Pattern[str]]
    exclude: list[re.Pattern[str]]

    def matches(self, topic: str) -> bool:
        is_excluded = any(pattern.fullmatch(topic) for pattern in self.exclude)
        return not is_excluded and any(pattern.fullmatch(topic) for pattern in self.include)


def creation_groups(configured: Configured) -> list[TopicCreationGroup]:
    """Return a source's topic creation groups, if it has any.

    The default group comes last. Raises ConfigException.
    """
    config = configured.config
    settings = with_prefix(configured.properties, _PREFIX)
    if not isinstance(config, SourceConfig) or not settings:
        return []

    default = with_prefix(settings, "default.") | {"include": "(?s).*", "exclude": ""}
    last = _group("default", default)
    sizes = {key: default[key] for key in _SIZES}
    names = [name for name in config.topic_creation_groups if name != "default"]
    return [*(_group(name, sizes | with_prefix(settings, f"{name}.")) for name in names), last]


def _group(name: str, settings: Mapping[str, str]) -> TopicCreationGroup:
    try:
        group = GroupConfig.from_properties(settings)
    except ConfigException as error:
        raise ConfigException(f"{_PREFIX}{name}: {error}") from None
    return TopicCreationGroup(
        partitions=group.partitions,
        replication_factor=group.replication_factor,
        configs={key: text for key, text in settings.items() if key not in (*_SIZES, "include", "exclude")},
        include=_compile_all(group.include),
        exclude=_compile_all(group.exclude),
    )


class TopicCreation:
    """Creates a task's missing topics.

    If `topic in self` is true, the brokers must not auto-create that topic.
    """

    def __init__(self, configured: Configured, worker: WorkerConfig, steps: PendingOperations) -> None:
        """Read the connector's creation groups. Raises ConfigException."""
        self._settings = admin_settings(configured, worker)
        self._steps = steps
        self._configured = configured
        self._groups = creation_groups(configured) if worker.topic_creation_enable else []
        own = configured.config.offsets_storage_topic if isinstance(configured.config, SourceConfig) else None
        self._compacted = (*worker.internal_topics, own)

        if topic := configured.config.errors_deadletterqueue_topic_name:
            factor = configured.config.errors_deadletterqueue_topic_replication_factor
            is_chosen = _DEAD_LETTERS_FACTOR in configured.properties
            self.add(topic, 1, factor if is_chosen else None, DEAD_LETTER_CONFIGS)

    def add(
        self,
        topic: str,
        partitions: int,
        replication_factor: int | None,
        configs: Mapping[str, str] | None = None,
    ) -> None:
        """Add a group for one topic, which takes precedence over the other groups."""
        name = re.compile(re.escape(topic))
        self._groups.insert(0, TopicCreationGroup(partitions, replication_factor, configs or {}, [name], []))

    def __contains__(self, topic: object) -> bool:
        return topic in self._compacted or any(group.matches(str(topic)) for group in self._groups)

    async def watch(self, cluster: Cluster) -> None:
        """Recreate deleted topics that the producer still uses. Raises ConnectError."""
        while True:
            await asyncio.sleep(_WATCH_INTERVAL_S)
            missing = [
                name for name, metadata in cluster.view.topics.items() if metadata.error == _UNKNOWN_TOPIC
            ]
            for topic in missing:
                if topic in self._compacted:
                    raise ConnectError(f"The offsets can't be stored: The topic {topic} does not exist.")
                with suppress(Interrupted):
                    await self.ensure_topic(topic)

    async def ensure_topic(self, topic: str, *, is_from_sender: bool = False) -> None:
        """Create a topic if it is missing and matches a group. Raises ConnectError or InvalidTopic.

        Raises AuthorizationFailed if a record's sender chose a forbidden topic.
        """
        group = next((group for group in self._groups if group.matches(topic)), None)
        if group is None:
            return

        try:
            await self._steps.call_kafka(
                f"the creation of topic {topic}", partial(self._create, topic, group)
            )
        except (InvalidConfiguration, AuthorizationFailed) as error:
            if is_from_sender and isinstance(error, AuthorizationFailed):
                raise
            raise ConnectError(
                f"The topic {topic} can't be created: {error} Create it yourself, or correct the "
                f"connector's settings {_PREFIX}*, reporter.* or {_DEAD_LETTERS_FACTOR}."
            ) from error

    async def _create(self, topic: str, group: TopicCreationGroup) -> None:
        async with Admin(**self._settings) as admin:
            try:
                await admin.describe_topics([topic])  # needs fewer permissions than creating the topic
            except UnknownTopicOrPartition:
                factor = group.replication_factor or await capped_replication_factor(
                    cluster_of(admin), topic, 3
                )
                configs = dict(group.configs)
                if _holds_table(self._configured, topic) and await _has_unchosen_week(admin, configs):
                    configs["retention.ms"] = "-1"  # or a new copy of the table would lack its quiet rows
                await admin.create_topic(topic, group.partitions, factor, configs=configs, exist_ok=True)


def _holds_table(configured: Configured, topic: str) -> bool:
    """Return whether a topic receives a captured table's rows, as opposed to outbox events or heartbeats."""
    connector, config, properties = configured
    if not isinstance(connector, SnapshotSource):
        return False

    # Transformations can rename a table's topic. Next to an outbox router, we can't tell which one did.
    classes = (properties.get(f"transforms.{alias}.type", "").strip() for alias in config.transforms)
    if any(name.endswith("EventRouter") for name in classes):
        return connector.table_of(topic) is not None
    return not topic.startswith("__")


async def _has_unchosen_week(admin: Admin, configs: Mapping[str, str]) -> bool:
    """Return whether a new topic with these settings would get the default week of retention.

    Only Ottla's brokers report whether they set a retention time. Asking them doesn't need any permission.
    """
    if "retention.ms" in configs or "compact" in configs.get("cleanup.policy", ""):
        return False

    def read(response: DescribeConfigsResponse) -> bool:
        return response.spares_small_partitions

    request = DescribeConfigsRequest(resources=[], include_retention_rule=True)
    return await cluster_of(admin).call(Call("describeConfigs", ANYONE, request, read))
