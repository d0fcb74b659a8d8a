"""A log's topic-level settings, with Kafka's names, types and defaults (`LogConfig`).

The values are assumed to be valid, because the controller checks them when a topic is created or altered.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from typing import Any

from ottla.protocol.records.batch import CREATE_TIME, LOG_APPEND_TIME
from ottla.protocol.records.compression import Codec

FOREVER = 0x7FFFFFFFFFFFFFFF
"""Kafka's `Long.MAX_VALUE`, which means no limit."""
_SAME = -2
"""The value of a local retention setting that means "the same as the overall retention"."""
_MINUTE = 60 * 1000
_DAY = 24 * 60 * _MINUTE
_MEBIBYTE = 1024 * 1024
TIMESTAMP_TYPES = {"CreateTime": CREATE_TIME, "LogAppendTime": LOG_APPEND_TIME}
RECORD_BYTES_MAX = 2**31 - 9
_CODECS = {"producer": None, "uncompressed": Codec.NONE} | {codec.name.lower(): codec for codec in Codec}


@dataclass(frozen=True, slots=True)
class LogConfig:
    """The topic configuration.

    The fields are named after Kafka's settings. Sizes are in bytes, and times are in milliseconds.
    """

    segment_bytes: int = 1024 * _MEBIBYTE
    segment_ms: int = 7 * _DAY
    segment_jitter_ms: int = 0
    segment_index_bytes: int = 10 * _MEBIBYTE
    index_interval_bytes: int = 4096
    flush_messages: int = FOREVER
    flush_ms: int = FOREVER
    retention_bytes: int = -1
    retention_ms: int = 7 * _DAY
    is_retention_chosen: bool = True
    """Whether the topic or its broker sets `retention.ms`. This isn't a setting: `of` derives it."""
    max_message_bytes: int = _MEBIBYTE + 12
    max_decompressed_message_bytes: int = RECORD_BYTES_MAX
    compression_type: str = "producer"
    compression_gzip_level: int = -1
    compression_lz4_level: int = 9
    compression_zstd_level: int = 3
    message_timestamp_type: int = CREATE_TIME
    message_timestamp_before_max_ms: int = FOREVER
    message_timestamp_after_max_ms: int = 60 * _MINUTE
    cleanup_policy: frozenset[str] = frozenset({"delete"})
    min_cleanable_dirty_ratio: float = 0.5
    min_compaction_lag_ms: int = 0
    max_compaction_lag_ms: int = FOREVER
    delete_retention_ms: int = _DAY
    file_delete_delay_ms: int = _MINUTE
    preallocate: bool = False
    remote_storage_enable: bool = False
    remote_log_copy_disable: bool = False
    remote_copy_lag_ms: int = 0
    remote_copy_lag_bytes: int = -1
    local_retention_ms: int = _SAME
    local_retention_bytes: int = _SAME
    min_insync_replicas: int = 1
    """This setting and the next two are used by replication, not by the log.

    They are here because Kafka's `LogConfig` includes them too.
    """
    leader_replication_throttled_replicas: frozenset[str] = frozenset()
    follower_replication_throttled_replicas: frozenset[str] = frozenset()

    # Precomputed from the fields above, because every append needs them:
    compacts: bool = field(init=False, repr=False)
    deletes: bool = field(init=False, repr=False)
    roll_after_ms: int = field(init=False, repr=False)
    """The age at which the active segment is rolled: the lesser of `segment.ms` and
    `max.compaction.lag.ms`."""
    codec: Codec | None = field(init=False, repr=False)
    """The codec that `compression.type` selects, or None to keep the producer's codec."""

    def __post_init__(self) -> None:
        compacts = "compact" in self.cleanup_policy
        lag = self.max_compaction_lag_ms if compacts and self.max_compaction_lag_ms > 0 else FOREVER
        derived = {
            "compacts": compacts,
            "deletes": "delete" in self.cleanup_policy,
            "roll_after_ms": min(lag, self.segment_ms),
            "codec": _CODECS[self.compression_type],
        }
        for name, value in derived.items():
            object.__setattr__(self, name, value)

    @property
    def has_compaction_deadline(self) -> bool:
        """Whether superseded records must be removed from disk within `max.compaction.lag.ms`."""
        return self.compacts and self.max_compaction_lag_ms != FOREVER

    @property
    def kept_bytes(self) -> int:
        """The log size up to which `retention.ms` deletes nothing, or -1 if it always applies.

        A default week would empty a small, quiet topic without freeing any space to speak of. With
        `compact,delete`, expiry is what the user asked for.
        """
        return -1 if self.is_retention_chosen or self.compacts else self.segment_bytes

    @property
    def local_ms(self) -> int:
        """How long a tiered log keeps segments locally once they are copied, or -1 for no limit."""
        return self.retention_ms if self.local_retention_ms == _SAME else self.local_retention_ms

    @property
    def local_bytes(self) -> int:
        """The size above which a tiered log deletes copied segments from its disk, or -1 for no limit."""
        return self.retention_bytes if self.local_retention_bytes == _SAME else self.local_retention_bytes

    @property
    def compression_level(self) -> int | None:
        """The compression level for `codec`, or None if the codec has no levels."""
        levels: dict[Codec | None, int] = {
            Codec.GZIP: self.compression_gzip_level,
            Codec.LZ4: self.compression_lz4_level,
            Codec.ZSTD: self.compression_zstd_level,
        }
        return levels.get(self.codec)

    @classmethod
    def of(cls, configs: Mapping[str, str]) -> "LogConfig":
        """Parse a topic's settings, whose values must be in canonical form.

        Settings that don't affect the log are ignored. `internal.segment.bytes`, which Kafka uses in tests,
        takes precedence over `segment.bytes`. `configs` must not include Kafka's own defaults.
        """
        named = {**configs, "is.retention.chosen": str("retention.ms" in configs)}
        if "internal.segment.bytes" in named:
            named["segment.bytes"] = named["internal.segment.bytes"]
        return cls(
            **{field: parse(named[name]) for name, (field, parse) in _PARSERS.items() if name in named}
        )


def _parse_list(text: str) -> frozenset[str]:
    return frozenset(word.strip() for word in text.split(",") if word.strip())


def _parse_boolean(text: str) -> bool:
    return text.strip().lower() == "true"


_PARSER_BY_TYPE: dict[Any, Callable[[str], Any]] = {
    int: int,
    float: float,
    str: str,
    bool: _parse_boolean,
    frozenset[str]: _parse_list,
}
_PARSERS: dict[str, tuple[str, Callable[[str], Any]]] = {
    setting.name.replace("_", "."): (setting.name, _PARSER_BY_TYPE[setting.type])
    for setting in fields(LogConfig)
    if setting.init
} | {"message.timestamp.type": ("message_timestamp_type", TIMESTAMP_TYPES.__getitem__)}
