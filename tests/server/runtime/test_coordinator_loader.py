"""Tests that a coordinator skips the markers that end nothing, and still loads the same state."""

from collections import deque
from collections.abc import Callable, Iterator
from random import Random
from typing import Any

import pytest

from ottla.protocol.ids import LeaderEpoch
from ottla.protocol.records.batch import NO_PRODUCER_ID, batches
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import ControlType, build_end_transaction, control_key, control_type
from ottla.protocol.records.records import Record, records
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.coordinator_records import encode_coordinator_key, encode_coordinator_value
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.messages.share_snapshot_key import ShareSnapshotKey
from ottla.protocol.wire.messages.share_snapshot_value import ShareSnapshotValue
from ottla.protocol.wire.messages.transaction_log_key import TransactionLogKey
from ottla.protocol.wire.messages.transaction_log_value import TransactionLogValue
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.machine import GroupMachine
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.shares.coordinator.machine import ShareMachine
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.machine import TransactionMachine
from ottla.server.runtime.coordinators.loader import CoordinatorLoader
from tests.server.core.groups.offsets_partition import CoordinatorHost, in_virtual_time
from tests.server.core.log.a_log import at

Pair = tuple[bytes, bytes]
_BUFFER_BYTES = 300
"""Small enough for a transaction to span several reads."""


def offset_commit(key: int, value: int) -> Pair:
    return (
        encode_coordinator_key(OffsetCommitKey(group="g", topic="t", partition=key)),
        encode_coordinator_value(OffsetCommitValue(offset=value), 4),
    )


def transaction_state(key: int, value: int) -> Pair:
    return (
        encode_coordinator_key(TransactionLogKey(transactional_id=f"id-{key}")),
        encode_coordinator_value(TransactionLogValue(producer_id=value), 1),
    )


def share_snapshot(key: int, value: int) -> Pair:
    return (
        encode_coordinator_key(ShareSnapshotKey(group_id="g", topic_id=Uuid(bytes(16)), partition=key)),
        encode_coordinator_value(ShareSnapshotValue(start_offset=value), 0),
    )


def data(pair: Pair, producer_id: int = NO_PRODUCER_ID) -> bytearray:
    content = [Record(0, 0, *pair)]
    if producer_id == NO_PRODUCER_ID:
        return bytearray(build_batch(content))
    return bytearray(build_batch(content, producer_id=producer_id, producer_epoch=0, transactional=True))


def marker(producer_id: int, *, is_committed: bool = True) -> bytearray:
    return bytearray(
        build_end_transaction(
            is_committed, producer_id=producer_id, producer_epoch=0, coordinator_epoch=0, timestamp=0
        )
    )


def random_batches(random: Random, pair_of: Callable[[int, int], Pair]) -> Iterator[bytearray]:
    """Yield interleaved transactions and plain records. Many markers have no records to end."""
    for number in range(60):
        if random.random() < 0.6:
            yield marker(random.randrange(3), is_committed=random.random() < 0.7)
        else:
            yield data(pair_of(random.randrange(4), number), random.choice([NO_PRODUCER_ID, 0, 1, 2]))


def load(machine: Any, written: list[bytearray], high_watermark: int) -> CoordinatorLoader[Any]:
    """Append the batches to a new partition, which sets their offsets, and load that partition."""

    async def story(host: CoordinatorHost) -> CoordinatorLoader[Any]:
        log = host.partition(0).log
        for batch in written:
            log.append(batch, leader_epoch=LeaderEpoch(0), now=at(), origin=Origin.COORDINATOR)

        loader = CoordinatorLoader(machine, host.lead(log, frozenset({1, 2}), high_watermark), _BUFFER_BYTES)
        deque(loader.steps(), maxlen=0)
        return loader

    return in_virtual_time(story)


def replay_everything(machine: Any, written: list[bytearray]) -> Any:
    state = machine.initial_state(0)
    log = b"".join(written)
    for position, header in batches(log):
        [record] = records(log, position, header)
        if header.is_control:
            is_committed = control_type(record) is ControlType.COMMIT
            state = machine.replay_marker(state, header.producer_id, record.offset, is_committed=is_committed)
        else:
            state = machine.replay(state, record.key, record.value, record.offset, header.producer_id, 0)
    return state


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(
    ("machine", "pair_of"),
    [
        (GroupMachine(GroupsConfig(), EMPTY), offset_commit),
        (TransactionMachine(TransactionsConfig(), 2, int), transaction_state),
        (ShareMachine(ShareCoordinatorConfig(), EMPTY), share_snapshot),
    ],
    ids=["groups", "transactions", "shares"],
)
def test_loading_gives_the_same_state_as_replaying_every_record_and_marker(
    machine: Any, pair_of: Callable[[int, int], Pair], seed: int
) -> None:
    random = Random(seed)
    written = list(random_batches(random, pair_of))
    committed = random.randrange(len(written))

    loader = load(machine, written, committed)

    assert loader.state == replay_everything(machine, written)
    # Nothing is ever appended to the committed state, so its next offset doesn't matter.
    committed_state = machine.skip_to(loader.committed_state, committed)
    assert committed_state == replay_everything(machine, written[:committed])
    assert loader.record_count == len(written)


def test_only_the_markers_that_end_records_are_replayed() -> None:
    replayed: list[int] = []

    class RecordingMachine(GroupMachine):
        def replay_marker(
            self, state: GroupsState, producer_id: int, offset: int, *, is_committed: bool
        ) -> GroupsState:
            replayed.append(offset)
            return super().replay_marker(state, producer_id, offset, is_committed=is_committed)

    written = [marker(1), data(offset_commit(0, 7), 1), marker(2), marker(1), marker(1)]

    load(RecordingMachine(GroupsConfig(), EMPTY), written, len(written))

    assert replayed == [3]


def test_a_control_record_that_is_not_a_marker_is_ignored() -> None:
    machine = GroupMachine(GroupsConfig(), EMPTY)
    other = build_batch([Record(0, 0, control_key(ControlType.LEADER_CHANGE), b"")], control=True)
    loaded = load(machine, [data(offset_commit(0, 5)), other], 2)
    assert loaded.state._replace(next_offset=1) == load(machine, [data(offset_commit(0, 5))], 1).state
