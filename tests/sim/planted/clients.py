"""Planted bugs in Ottla's own client."""

from collections.abc import Iterable
from typing import Any

from ottla.client.consuming.membership import Membership
from ottla.client.core.consumer import fetched as fetched_module
from ottla.client.core.consumer.fetch_session import FetchSession
from ottla.client.core.consumer.fetched import FetchedPartition, _Reader
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.producer import producer
from ottla.client.core.producer.batch import Batch
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.client.core.producer.producer import ProducerCore, Written
from ottla.client.core.producer.transactions import Transactions
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead
from tests.sim.planted.scenarios import Programs
from tests.sim.scenarios.programs.consuming import ConsumingProgram
from tests.sim.scenarios.worlds import CLUSTER, PROGRAM, TRANSACTIONS


def _a_retry_gets_a_new_sequence_number() -> Plant:
    set_sequence = ProducerCore._set_sequence

    def renumber(self: ProducerCore, batch: Batch) -> None:
        if batch.attempts and batch.identity is not None:
            batch.identity.sequences[batch.partition] = batch.sequence + batch.count
            batch.identity = None
        set_sequence(self, batch)

    return instead(ProducerCore, "_set_sequence", renumber)


def _a_lost_response_counts_as_success() -> Plant:
    def handle_disconnect(self: ProducerCore, send: Any, now_ms: int) -> list[Any]:
        return [self._written(batch, -1) for batch in send.batches]

    return instead(ProducerCore, "handle_disconnect", handle_disconnect)


def _a_failed_batch_counts_as_written() -> Plant:
    fail = ProducerCore._fail

    def succeed(self: ProducerCore, batch: Batch, *reason: Any) -> Written:
        fail(self, batch, *reason)
        return Written(batch, 0)

    return instead(ProducerCore, "_fail", succeed)


def _sequence_numbers_do_not_continue() -> Plant:
    return instead(producer, "add_to_sequence", lambda sequence, count: sequence)


def _batches_overtake_each_other() -> Plant:
    add = ProducerCore.add_batch

    def add_batch(self: ProducerCore, queue: PartitionQueue, now_ms: int) -> Batch:
        batch = add(self, queue, now_ms)
        queue.batches.insert(int(queue.in_flight), queue.batches.pop())
        return batch

    return instead(ProducerCore, "add_batch", add_batch)


def _the_first_record_of_a_fetch_is_skipped() -> Plant:
    next_records = FetchedPartition.next_records

    def skip(self: FetchedPartition) -> list[Any]:
        return next_records(self)[1:]

    return instead(FetchedPartition, "next_records", skip)


def _aborted_records_are_returned() -> Plant:
    return instead(_Reader, "_is_hidden", lambda self, at, header: header.is_control)


def _old_data_is_read_after_a_revocation() -> Plant:
    return instead(Fetcher, "is_current", lambda *_: True)


def _consumers_decode_one_batch_at_a_time() -> Plant:
    """Leave part of each response undecoded. Otherwise, a program's few records form one list."""
    return all_of(Programs(ConsumingProgram)(), instead(fetched_module, "_JOINED_RECORDS_MAX", 1))


def _the_position_after_a_fetch_is_that_before_it() -> Plant:
    def keep(self: Fetcher, fetched: FetchedPartition) -> None:
        self._positions[fetched.partition].unread = None

    return instead(Fetcher, "mark_decoded", keep)


def _a_fetch_session_survives_a_disconnection() -> Plant:
    return instead(FetchSession, "reset", lambda self: None)


def _revoked_partitions_are_read_on() -> Plant:
    return instead(Membership, "_stop_reading", lambda self, partitions: None)


def _committed_offsets_are_ignored() -> Plant:
    start = Membership._start_reading

    async def from_the_start(self: Membership, partitions: tuple[TopicPartition, ...]) -> None:
        await start(self, partitions)
        for partition in partitions:
            self._fetch_sender._fetcher.seek(partition, 0)

    return instead(Membership, "_start_reading", from_the_start)


def _the_leader_of_a_group_assigns_everything_to_everyone() -> Plant:
    from ottla.client.core.consumer import classic_member

    def assign(members: list[Any], partitions: dict[str, int]) -> Any:
        everything = [TopicPartition(topic, at) for topic, count in partitions.items() for at in range(count)]
        return {member.id: everything for member in members}

    return instead(classic_member, "ASSIGNORS", {"range": assign, "cooperative-sticky": assign})


def _a_lost_record_does_not_prevent_a_commit() -> Plant:
    end = Transactions.end

    def lax(self: Transactions, *, commit: bool) -> Any:
        self.failure = None
        return end(self, commit=commit)

    return instead(Transactions, "end", lax)


def _bug(name: str, invariants: Iterable[Invariant], plant: Any) -> PlantedBug:
    return PlantedBug(f"client: {name}", [*invariants], plant, CLUSTER)


_READS = (Invariant.CONSISTENT_READS, Invariant.DATA_INTEGRITY, Invariant.DURABILITY)
BUGS = (
    _bug("a retry gets a new sequence number", [Invariant.IDEMPOTENCE], _a_retry_gets_a_new_sequence_number),
    _bug("a lost response counts as success", [Invariant.DURABILITY], _a_lost_response_counts_as_success),
    _bug(
        "a failed batch counts as written",
        [Invariant.DURABILITY, Invariant.CONSISTENT_READS],
        _a_failed_batch_counts_as_written,
    ),
    _bug("sequence numbers do not continue", [Invariant.DURABILITY], _sequence_numbers_do_not_continue),
    _bug(
        "batches overtake each other",
        [Invariant.IDEMPOTENCE, Invariant.DURABILITY],
        _batches_overtake_each_other,
    ),
    _bug("the first record of a fetch is skipped", _READS, _the_first_record_of_a_fetch_is_skipped),
    _bug(
        "aborted records are returned",
        [Invariant.NO_ABORTED_READS, Invariant.EXACTLY_ONCE],
        _aborted_records_are_returned,
    ),
    PlantedBug(
        "client: old data is read after a seek or a revocation",
        _READS,
        _old_data_is_read_after_a_revocation,
        PROGRAM,
        _consumers_decode_one_batch_at_a_time,
    ),
    _bug("records are fetched again", _READS, _the_position_after_a_fetch_is_that_before_it),
    _bug(
        "a fetch session survives a disconnection",
        [Invariant.LIVENESS],
        _a_fetch_session_survives_a_disconnection,
    ),
    _bug("revoked partitions are read on", [Invariant.EXCLUSIVE_ASSIGNMENT], _revoked_partitions_are_read_on),
    _bug("committed offsets are ignored", [Invariant.COMMITTED_OFFSETS], _committed_offsets_are_ignored),
    _bug(
        "everyone gets all partitions",
        [Invariant.EXCLUSIVE_ASSIGNMENT],
        _the_leader_of_a_group_assigns_everything_to_everyone,
    ),
    PlantedBug(
        "client: a lost record does not prevent a commit",
        [Invariant.EXACTLY_ONCE, Invariant.ATOMICITY],
        _a_lost_record_does_not_prevent_a_commit,
        TRANSACTIONS,
    ),
)
