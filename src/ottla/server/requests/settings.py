"""The subset of the broker's configuration that request handlers use."""

from typing import NamedTuple

from ottla.server.core.metadata.delegation_tokens import TokenSecret


class BrokerSettings(NamedTuple):
    """The broker settings that request handlers use. Sizes are in bytes."""

    fetch_max_bytes: int = 55 * 1024 * 1024
    auto_create_topics_enable: bool = True
    num_partitions: int = 1
    default_replication_factor: int = -1
    """The configured value, or -1 to let the controller decide."""
    offsets_topic_num_partitions: int = 50
    offsets_topic_replication_factor: int = 3
    partitions_per_response_max: int = 2_000
    """The value of `max.request.partition.size.limit`."""
    request_timeout_s: float = 30.0
    controller_socket_timeout_s: float = 30.0
    offsets_topic_segment_bytes: int = 100 * 1024 * 1024
    transaction_partition_verification_enable: bool = True
    transaction_state_log_num_partitions: int = 50
    transaction_state_log_replication_factor: int = 3
    transaction_state_log_min_isr: int = 2
    transaction_state_log_segment_bytes: int = 100 * 1024 * 1024
    share_state_topic_num_partitions: int = 50
    share_state_topic_replication_factor: int = 3
    share_state_topic_min_isr: int = 2
    share_state_topic_segment_bytes: int = 100 * 1024 * 1024
    token_secret: TokenSecret | None = None
    """The secret key for delegation tokens, or None if they are disabled."""
