"""The settings that all connectors share (`ConnectorConfig`)."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Final, Literal, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Configurable, setting
from ottla.connect.api.connector import Connector, Sink, Source
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.java.regex import compile_java

CONVERTERS: Final = ("key.converter", "value.converter", "header.converter")


class ConnectorConfig(Configurable):
    """The settings of sources and sinks."""

    name: str
    """The name of the connector, which is unique among the workers of a group."""
    connector_class: str
    """The class of the connector, such as `FileStreamSource` or `lab.LabSource`."""
    tasks_max: int = setting(default=1, type="INT", at_least=1)
    """The maximum number of tasks."""
    tasks_max_enforce: bool = True
    """Whether the connector fails if it wants more tasks than `tasks.max`."""
    key_converter: str | None = setting(default=None, type="CLASS")
    """The format of keys in Kafka. Default: the worker's `key.converter`."""
    value_converter: str | None = setting(default=None, type="CLASS")
    """The format of values in Kafka. Default: the worker's `value.converter`."""
    header_converter: str | None = setting(default=None, type="CLASS")
    """The format of headers in Kafka. Default: the worker's `header.converter`."""
    transforms: list[str] = setting(default=[])
    """Aliases of the transformations, in order. Configure each with `transforms.NAME.*`."""
    predicates: list[str] = setting(default=[])
    """Aliases of the predicates that transformations use. Configure each with `predicates.NAME.*`."""
    config_action_reload: Literal["none", "restart"] = "restart"
    """Whether the tasks restart when a variable such as `${file:PATH:KEY}` gets a new value."""
    errors_retry_timeout: int = 0
    """How long to retry a record after `RetriableDataError`, in milliseconds. -1: forever.

    An outage (`Retry`) is waited for without limit, and does not count.
    """
    errors_retry_delay_max_ms: int = 60_000
    """The maximum back-off between two retries."""
    errors_tolerance: Literal["none", "all"] = "none"
    """`none`: an invalid record makes the task fail. In a sink with a dead letter topic, it waits instead.

    `all`: the record is skipped, or becomes a dead letter.
    """
    errors_log_enable: bool = False
    """Whether each failed record is logged, with its offset and the reason."""
    errors_log_include_messages: bool = False
    """Whether the log includes failed source records and responses to waiting HL7 messages.

    Their content may be sensitive.
    """
    errors_deadletterqueue_topic_name: str = ""
    """The dead letter topic, which gets the failed records. If empty, no dead letters are written."""
    errors_deadletterqueue_topic_replication_factor: int = setting(default=3, type="SHORT")
    """The replication factor for creating the dead letter topic.

    The default is capped at the broker count.
    """
    errors_deadletterqueue_context_headers_enable: bool = True
    """Whether dead letters have headers with their origin and their error. Replays need these headers."""


class SourceConfig(ConnectorConfig):
    """The settings of sources."""

    topic_creation_groups: list[str] = setting(default=[])
    """Aliases of the rules for topic creation. Configure each with `topic.creation.NAME.*`."""
    exactly_once_support: Literal["requested", "required"] = "requested"
    """`required`: refuse the configuration unless worker and connector can deliver exactly once."""
    transaction_boundary: Literal["poll", "interval", "connector"] = "poll"
    """When a transaction ends: after each poll, after an interval, or when the connector decides."""
    transaction_boundary_interval_ms: int | None = setting(default=None, at_least=0)
    """The interval for `transaction.boundary=interval`. Default: `offset.flush.interval.ms`."""
    offsets_storage_topic: str | None = None
    """A topic for the offsets of this connector. Default: the workers' offsets topic."""


class SinkConfig(ConnectorConfig):
    """The settings of sinks."""

    topics: list[str] = setting(default=[])
    """The topics to read."""
    topics_regex: str = ""
    """A regular expression for the topics to read, instead of `topics`."""
    handler_timeout_ms: int | None = setting(default=None, at_least=1)
    """How long one `write` of the sink may take. Default: the consumer's `max.poll.interval.ms`.

    An overdue call is cancelled, and counts as a failed attempt. If it can't be cancelled, the task fails.
    """


class Configured(NamedTuple):
    """A connector with its settings."""

    connector: Connector
    config: ConnectorConfig
    """A `SourceConfig` or a `SinkConfig`."""
    properties: dict[str, str]
    """All settings, with the variables of config providers resolved."""


def configure_connector(properties: Mapping[str, str], worker: WorkerConfig) -> Configured:
    """Create a connector from its stored properties.

    Raises ConfigException, and any error that the connector's code raises.
    """
    resolved = worker.resolve(properties)
    connector_class = worker.plugins.find(
        Connector, ConnectorConfig.from_properties(resolved).connector_class
    )
    resolved = connector_class.with_defaults(resolved)
    config = (SourceConfig if issubclass(connector_class, Source) else SinkConfig).from_properties(resolved)
    _check_topics(config, resolved, worker)
    connector = connector_class.from_properties(resolved)
    assert isinstance(connector, Source | Sink), "other connectors are abstract"
    worker.check_paths(connector)
    return Configured(connector, config, resolved)


def internal_topic_text(topic: str) -> str:
    return f"The topic {topic} belongs to the workers, so no connector can use it."


def _check_topics(config: ConnectorConfig, properties: Mapping[str, str], worker: WorkerConfig) -> None:
    """Refuse settings that name an internal topic.

    For sources, `Pipeline` also checks each record's topic.
    """
    named = {"errors.deadletterqueue.topic.name": [config.errors_deadletterqueue_topic_name]}
    if isinstance(config, SinkConfig):
        named["topics"] = config.topics
        with suppress(ValueError):  # the sink reports an invalid expression
            pattern = compile_java(config.topics_regex)
            named["topics.regex"] = list(filter(pattern.fullmatch, worker.internal_topics))
    if isinstance(config, SourceConfig) and isinstance(worker, DistributedConfig):
        named["topic"] = [properties.get("topic", "").strip()]
        if config.offsets_storage_topic != worker.offset_storage_topic:
            named["offsets.storage.topic"] = [config.offsets_storage_topic or ""]
    for key, topics in named.items():
        for topic in filter(worker.internal_topics.__contains__, topics):
            raise ConfigException(f"{internal_topic_text(topic)} Change {key}.", key=key)
