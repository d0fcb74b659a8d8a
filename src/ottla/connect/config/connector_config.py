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
    """The settings common to sources and sinks."""

    name: str
    """The connector's name, which must be unique within the worker group."""
    connector_class: str
    """The connector's class, such as `FileStreamSource` or `lab.LabSource`."""
    tasks_max: int = setting(default=1, type="INT", at_least=1)
    """The maximum number of tasks."""
    tasks_max_enforce: bool = True
    """Whether the connector fails if it asks for more tasks than `tasks.max` allows."""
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
    """Whether to restart the tasks when the value of a variable such as `${file:PATH:KEY}` changes."""
    errors_retry_timeout: int = 0
    """How long to retry a record after `RetriableDataError`, in milliseconds. Use -1 to retry forever.

    Outages (`Retry`) are retried indefinitely, and don't count towards this timeout.
    """
    errors_retry_delay_max_ms: int = 60_000
    """The maximum back-off between retries. The back-off starts at 300 ms, and doubles with each retry."""
    errors_tolerance: Literal["none", "all"] = "none"
    """How to handle invalid records.

    With `none`, an invalid record fails the task, except in a sink with a dead letter topic, where the record
    waits instead. With `all`, the record is skipped or becomes a dead letter.
    """
    errors_log_enable: bool = False
    """Whether to log each failed record's offset and the reason it failed."""
    errors_log_include_messages: bool = False
    """Whether to log the content of failed source records, and the responses to waiting HL7 messages.

    This content may be sensitive.
    """
    errors_deadletterqueue_topic_name: str = ""
    """The dead letter topic that failed records are sent to. If empty, no dead letters are written."""
    errors_deadletterqueue_topic_replication_factor: int = setting(default=3, type="SHORT")
    """The replication factor to create the dead letter topic with.

    The default is capped at the broker count.
    """
    errors_deadletterqueue_context_headers_enable: bool = True
    """Whether to add headers that describe each dead letter's origin and error. Replays require these
    headers."""


class SourceConfig(ConnectorConfig):
    """The settings common to all source connectors."""

    topic_creation_groups: list[str] = setting(default=[])
    """Aliases of the topic creation rules. Configure each with `topic.creation.NAME.*`."""
    exactly_once_support: Literal["requested", "required"] = "requested"
    """If `required`, the configuration is rejected unless both the worker and the connector support
    exactly-once delivery."""
    transaction_boundary: Literal["poll", "interval", "connector"] = "poll"
    """When a transaction ends: after each poll, after an interval, or when the connector decides. If an
    outage outlasts the producer's `transaction.timeout.ms`, the task fails and resumes from its last
    commit."""
    transaction_boundary_interval_ms: int | None = setting(default=None, at_least=0)
    """The interval for `transaction.boundary=interval`. Default: `offset.flush.interval.ms`. A transaction
    ends sooner if the source waits for a record with `send` or `on_durable`."""
    offsets_storage_topic: str | None = None
    """A separate topic to store this connector's offsets in. Default: the workers' offsets topic."""


class SinkConfig(ConnectorConfig):
    """The settings common to all sink connectors."""

    topics: list[str] = setting(default=[])
    """The topics to consume."""
    topics_regex: str = ""
    """A regular expression that matches the topics to consume. Use either this or `topics`."""
    handler_timeout_ms: int | None = setting(default=None, at_least=1)
    """The time limit for a single call to the sink's `write`. Default: the consumer's `max.poll.interval.ms`.

    A call that times out is cancelled and counts as a failed attempt. If it can't be cancelled, the task
    fails.
    """


class Configured(NamedTuple):
    """A connector instance together with its settings."""

    connector: Connector
    config: ConnectorConfig
    """A `SourceConfig` or a `SinkConfig`."""
    properties: dict[str, str]
    """All settings, with config provider variables resolved."""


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


def describe_internal_topic(topic: str) -> str:
    return f"The topic {topic} is reserved for the workers, so connectors can't use it."


def _check_topics(config: ConnectorConfig, properties: Mapping[str, str], worker: WorkerConfig) -> None:
    """Reject settings that refer to one of the workers' internal topics.

    For sources, `Pipeline` also checks each record's topic.
    """
    topics_by_setting = {"errors.deadletterqueue.topic.name": [config.errors_deadletterqueue_topic_name]}
    if isinstance(config, SinkConfig):
        topics_by_setting["topics"] = config.topics
        with suppress(ValueError):  # the sink itself reports an invalid pattern
            pattern = compile_java(config.topics_regex)
            topics_by_setting["topics.regex"] = list(filter(pattern.fullmatch, worker.internal_topics))
    if isinstance(config, SourceConfig) and isinstance(worker, DistributedConfig):
        topics_by_setting["topic"] = [properties.get("topic", "").strip()]
        if config.offsets_storage_topic != worker.offset_storage_topic:
            topics_by_setting["offsets.storage.topic"] = [config.offsets_storage_topic or ""]

    for key, topics in topics_by_setting.items():
        for topic in filter(worker.internal_topics.__contains__, topics):
            raise ConfigException(f"{describe_internal_topic(topic)} Change {key}.", key=key)
