"""Prints producer snapshots and transaction indexes."""

import sys
from struct import Struct

from ottla.cli.clients.files import read_bytes
from ottla.server.core.log.producers.entry import NO_OFFSET
from ottla.server.core.log.producers.snapshots import SnapshotDamaged, decode

_ABORTED = Struct(">hqqqq")


def dump_producers(path: str) -> None:
    """Print the entries in a producer snapshot, raising JavaException if the file can't be read."""
    try:
        entries = decode(read_bytes(path))
    except SnapshotDamaged as error:
        nested = "Snapshot failed schema validation: " if "unknown file version" in str(error) else ""
        sys.stderr.write(f"{nested}{error}\n")
        return

    for entry in entries:
        start = entry.transaction_start
        transaction = "OptionalLong.empty" if start == NO_OFFSET else f"OptionalLong[{start}]"
        line = (
            f"producerId: {entry.producer_id} producerEpoch: {entry.epoch} "
            f"coordinatorEpoch: {entry.coordinator_epoch} currentTxnFirstOffset: {transaction} "
            f"lastTimestamp: {entry.last_timestamp}"
        )
        if entry.batches:
            batch = entry.batches[-1]
            line += (
                f" firstSequence: {batch.first_sequence} lastSequence: {batch.last_sequence} "
                f"lastOffset: {batch.last_offset} offsetDelta: {batch.offset_delta} "
                f"timestamp: {batch.timestamp}"
            )
        sys.stdout.write(f"{line}\n")


def dump_transactions(path: str) -> None:
    """Print the entries in a transaction index, raising JavaException if the file can't be read."""
    data = read_bytes(path)
    for version, producer, first, last, stable in _ABORTED.iter_unpack(
        data[: len(data) // _ABORTED.size * _ABORTED.size]
    ):
        sys.stdout.write(
            f"version: {version} producerId: {producer} firstOffset: {first} lastOffset: {last} "
            f"lastStableOffset: {stable}\n"
        )
