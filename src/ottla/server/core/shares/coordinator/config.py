"""The share coordinator's configuration."""

from typing import NamedTuple


class ShareCoordinatorConfig(NamedTuple):
    """The `share.coordinator.*` settings, with Kafka's defaults."""

    snapshot_update_records_per_snapshot: int = 500
    write_timeout_ms: int = 5_000
    load_buffer_size: int = 5 * 1024 * 1024
    state_topic_compression_codec: int = 0
    """The codec id: 0 for none, 1 for gzip, 2 for snappy, 3 for lz4 or 4 for zstd."""
    state_topic_prune_interval_ms: int = 300_000
    cold_partition_snapshot_interval_ms: int = 300_000
