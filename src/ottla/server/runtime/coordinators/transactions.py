"""Plugs the transaction coordinator into the coordinator runtime."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from ottla.protocol.topics import TRANSACTION_STATE_TOPIC
from ottla.server.core.metadata.features import TRANSACTION_VERSION
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorType, Leadership

if TYPE_CHECKING:
    from ottla.server.core.transactions.machine import TransactionMachine
    from ottla.server.core.transactions.records import TransactionRecord
    from ottla.server.core.transactions.state import SoftState, TransactionsState


class ProducerIds(Protocol):
    """Supplies producer ids for new transactional ids."""

    def generate_now(self) -> int:
        """Return a new id. Raises ApiError if none is available yet."""

    def prefetch(self) -> None:
        """Request the next block of producer ids if the current block is running low."""


def transaction_coordinator(
    config: TransactionsConfig,
    producer_ids: ProducerIds,
    write_markers: Callable[[Any, Leadership], None],
) -> "CoordinatorType[TransactionsConfig, TransactionsState, SoftState, TransactionRecord]":
    """Describe the transaction coordinator, which uses `write_markers` to end transactions."""

    def create_machine(image: MetadataImage) -> "TransactionMachine":
        from ottla.server.core.transactions.machine import TransactionMachine

        producer_ids.prefetch()
        version = image.features.get(TRANSACTION_VERSION) or 0
        return TransactionMachine(config, version, producer_ids.generate_now)

    return CoordinatorType(
        topic=TRANSACTION_STATE_TOPIC,
        config=config,
        create_machine=create_machine,
        logger="kafka.coordinator.transaction.TransactionCoordinator",
        compression=0,
        load_buffer_size=config.transaction_state_log_load_buffer_size,
        commit_timeout_ms=config.request_timeout_ms,
        carry_out=write_markers,
    )
