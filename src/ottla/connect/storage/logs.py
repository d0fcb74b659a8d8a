"""Creates a worker's configuration, offset and status logs."""

from typing import NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.settings import with_prefix
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.storage.file_log import FileLog
from ottla.connect.storage.log import Log, MemoryLog
from ottla.connect.storage.topic_log import LogTopic, TopicLog

_NOT_FOR_TOPICS = ("topic", "partitions", "replication.factor")


class Logs(NamedTuple):
    """The configuration, offset and status logs.

    Distributed workers use three topics. A standalone worker keeps offsets in a file, and the rest in memory.
    """

    configs: Log
    offsets: Log
    statuses: Log


def create_logs(config: WorkerConfig) -> Logs:
    """Create the logs that a worker's configuration specifies. Raises ConfigException."""
    if not isinstance(config, DistributedConfig):
        if config.offset_storage_file_filename is None:
            key = "offset.storage.file.filename"
            raise ConfigException(f'Missing required configuration "{key}" which has no default value.')
        return Logs(MemoryLog(), FileLog(config.offset_storage_file_filename), MemoryLog())
    topics = [log_topic(config, kind) for kind in ("config", "offset", "status")]
    if len({topic.name for topic in topics}) < len(topics):
        raise ConfigException(f"{', '.join(topic.key for topic in topics)} must name three different topics.")
    return Logs(*(TopicLog(topic, config.client) for topic in topics))


def log_topic(config: DistributedConfig, kind: str) -> LogTopic:
    """Return the topic described by the `KIND.storage.*` settings, including its configs (KIP-605)."""
    settings = with_prefix(config.properties, f"{kind}.storage.")
    return LogTopic(
        name=getattr(config, f"{kind}_storage_topic"),
        key=f"{kind}.storage.topic",
        partitions=getattr(config, f"{kind}_storage_partitions", 1),
        replication_factor=getattr(config, f"{kind}_storage_replication_factor"),
        configs={
            key: text for key, text in settings.items() if not key.startswith((*_NOT_FOR_TOPICS, "file."))
        },
        needs_one_partition=kind == "config",
    )
