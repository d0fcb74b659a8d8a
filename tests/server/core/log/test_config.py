"""Tests for log configuration."""

from dataclasses import fields

from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.server.core.log.config import FOREVER, LogConfig


def test_defaults_match_kafka() -> None:
    config = LogConfig()
    assert (config.segment_bytes, config.segment_ms, config.max_message_bytes) == (
        1 << 30,
        604_800_000,
        1_048_588,
    )
    assert (config.retention_bytes, config.retention_ms) == (-1, 604_800_000)
    assert (config.flush_messages, config.flush_ms) == (FOREVER, FOREVER)
    assert config.cleanup_policy == {"delete"}
    assert config.message_timestamp_after_max_ms == 3_600_000


def test_topic_configs_are_read_by_name() -> None:
    config = LogConfig.of(
        {
            "cleanup.policy": "compact, delete",
            "segment.bytes": "1048576",
            "message.timestamp.type": "LogAppendTime",
            "min.cleanable.dirty.ratio": "0.1",
            "preallocate": "true",
            "compression.type": "zstd",
            "compression.zstd.level": "-3",
            "min.insync.replicas": "2",
        }
    )
    assert config.compacts
    assert config.deletes
    assert (config.segment_bytes, config.message_timestamp_type) == (1_048_576, LOG_APPEND_TIME)
    assert (config.min_cleanable_dirty_ratio, config.preallocate) == (0.1, True)
    assert (config.compression_type, config.compression_zstd_level) == ("zstd", -3)


def test_an_empty_policy_neither_deletes_nor_compacts() -> None:
    config = LogConfig.of({"cleanup.policy": ""})
    assert not config.compacts
    assert not config.deletes


def test_the_internal_segment_size_takes_precedence() -> None:
    assert LogConfig.of({"segment.bytes": "1048576", "internal.segment.bytes": "500"}).segment_bytes == 500


def test_every_field_maps_to_a_topic_config_with_the_same_name() -> None:
    """Topic keys are the names of the fields, with dots for underscores."""
    known = {
        "segment.bytes", "segment.ms", "segment.jitter.ms", "segment.index.bytes", "index.interval.bytes",
        "flush.messages", "flush.ms", "retention.bytes", "retention.ms", "max.message.bytes",
        "compression.type",
        "compression.gzip.level", "compression.lz4.level", "compression.zstd.level", "message.timestamp.type",
        "message.timestamp.before.max.ms", "message.timestamp.after.max.ms", "cleanup.policy",
        "max.decompressed.message.bytes",
        "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms", "delete.retention.ms",
        "file.delete.delay.ms", "preallocate", "min.insync.replicas",
        "leader.replication.throttled.replicas", "follower.replication.throttled.replicas",
        "remote.storage.enable", "remote.log.copy.disable", "remote.copy.lag.ms", "remote.copy.lag.bytes",
        "local.retention.ms", "local.retention.bytes",
    }  # fmt: skip
    assert {each.name.replace("_", ".") for each in fields(LogConfig) if each.init} == {
        *known,
        "is.retention.chosen",
    }
