"""The transaction coordinator's configuration."""

from typing import NamedTuple


class TransactionsConfig(NamedTuple):
    """The transaction coordinator's settings, named as in Kafka with underscores for dots."""

    transactional_id_expiration_ms: int = 604_800_000
    transaction_max_timeout_ms: int = 900_000
    transaction_state_log_load_buffer_size: int = 5 * 1024 * 1024
    add_partitions_to_txn_retry_backoff_max_ms: int = 100
    add_partitions_to_txn_retry_backoff_ms: int = 20
    request_timeout_ms: int = 30_000
