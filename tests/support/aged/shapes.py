"""Endless series of batches, as small as the ones that applications and coordinators write in production."""

import time
from collections.abc import Iterator, Sequence
from itertools import count, cycle

from ottla.protocol.records.batch import NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record
from ottla.protocol.wire.coordinator_records import encode_coordinator_key, encode_coordinator_value
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.messages.transaction_log_key import TransactionLogKey
from ottla.protocol.wire.messages.transaction_log_value import PartitionsSchema, TransactionLogValue
from ottla.server.core.transactions.transaction_metadata import TransactionStatus

Batch = tuple[bytes, int, int, int]
"""An encoded template, and the producer id, epoch and base sequence to write into its header."""

GROUPS = 100
TRANSACTIONAL_IDS = 100
MARKERS_PER_DAY = 864_000
"""The result of ten transactions a second."""
COMMIT, ABORT = (
    bytes(build_end_transaction(committed, producer_id=0, producer_epoch=0, coordinator_epoch=0, timestamp=0))
    for committed in (True, False)
)
_FIRST_PRODUCER_ID = 10**9
"""Far above the ids that the cluster assigns to real producers."""
_PRODUCERS = 10
_KEYS = 1_000
_EPOCHS = 32_766


def readings() -> Iterator[Batch]:
    """Yield batches of one or two 300-byte records, with 1,000 keys, from ten idempotent producers."""
    templates = [
        (_template([(b"bed-%d" % key, bytes(300))] * records), records)
        for key, records in zip(range(_KEYS), cycle((1, 2)))
    ]
    sequences = [0] * _PRODUCERS
    for (template, records), producer in zip(cycle(templates), cycle(range(_PRODUCERS))):
        yield template, _FIRST_PRODUCER_ID + producer, 0, sequences[producer]
        sequences[producer] += records


def transactions() -> Iterator[Batch]:
    """Yield transactions of one 100-byte record, of which 1 % abort. Each bumps the epoch (KIP-890)."""
    template = _template([(b"bill", bytes(100))], transactional=True)
    for number in count():
        producer, epoch = divmod(number, _EPOCHS)
        yield template, _FIRST_PRODUCER_ID + producer, epoch, 0
        yield ABORT if number % 100 == 99 else COMMIT, _FIRST_PRODUCER_ID + producer, epoch + 1, NO_SEQUENCE


def markers() -> Iterator[Batch]:
    """Return what compaction leaves of commits whose records were all overwritten: their markers."""
    return (batch for batch in transactions() if batch[0] is COMMIT)


def offset_commits(topic: str) -> Iterator[Batch]:
    """Return batches for a single-partition `__consumer_offsets`. Each group commits two partitions."""
    value = encode_coordinator_value(OffsetCommitValue(offset=1, commit_timestamp=int(time.time() * 1e3)), 4)
    batches = []
    for group in range(GROUPS):
        keys = [OffsetCommitKey(group=f"aged-{group}", topic=topic, partition=index) for index in (0, 1)]
        batches.append(without_producer(_template([(encode_coordinator_key(key), value) for key in keys])))
    return cycle(batches)


def transaction_states(topic: str) -> Iterator[Batch]:
    """Return batches for a single-partition `__transaction_state`. Each transaction has three."""
    now_ms = int(time.time() * 1e3)
    written = [PartitionsSchema(topic=topic, partition_ids=[0])]
    steps = {
        TransactionStatus.ONGOING: written,
        TransactionStatus.PREPARE_COMMIT: written,
        TransactionStatus.COMPLETE_COMMIT: [],
    }

    batches = []
    for number in range(TRANSACTIONAL_IDS):
        key = encode_coordinator_key(TransactionLogKey(transactional_id=f"aged-{number}"))
        for status, partitions in steps.items():
            value = TransactionLogValue(
                producer_id=2 * _FIRST_PRODUCER_ID + number,
                transaction_timeout_ms=60_000,
                transaction_status=status.id,
                transaction_partitions=partitions,
                transaction_last_update_timestamp_ms=now_ms,
                transaction_start_timestamp_ms=now_ms,
            )
            batches.append(without_producer(_template([(key, encode_coordinator_value(value, 1))])))
    return cycle(batches)


def without_producer(template: bytes) -> Batch:
    return template, NO_PRODUCER_ID, NO_PRODUCER_EPOCH, NO_SEQUENCE


def _template(pairs: Sequence[tuple[bytes, bytes]], *, transactional: bool = False) -> bytes:
    records = [Record(offset, 0, key, value) for offset, (key, value) in enumerate(pairs)]
    return bytes(build_batch(records, transactional=transactional))
