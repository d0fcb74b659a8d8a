"""Configuration of the share coordinator."""

from typing import NamedTuple


class ShareCoordinatorConfig(NamedTuple):
    """Values of `share.coordinator.*`, with Kafka's defaults."""

    snapshot_update_records_per_snapshot: int = 500
    write_timeout_ms: int = 5_000
    load_buffer_size: int = 5 * 1024 * 1024
    state_topic_compression_codec: int = 0
    """0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."""
    state_topic_prune_interval_ms: int = 300_000
    cold_partition_snapshot_interval_ms: int = 300_000
