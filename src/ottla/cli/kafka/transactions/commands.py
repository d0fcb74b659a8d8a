"""Implements the `kafka-transactions.sh` subcommands, matching Kafka's output."""

import time
from argparse import Namespace
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

from ottla.cli.java.exceptions import message_of
from ottla.cli.kafka.transactions.hanging import find_hanging_transactions
from ottla.cli.tool_formats.pretty_table import pretty_table
from ottla.client.administering.transactions import fetch_active_producers, list_all_transactions
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.transactions import (
    abort_transaction,
    describe_transaction,
    fence_producer,
)
from ottla.client.core.cluster_view import NO_LEADER
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion


class TransactionCommandRefused(Exception):
    """Raised when a subcommand can't be carried out, with a message that explains why."""


def failed(what: str, error: Exception) -> TransactionCommandRefused:
    """Wrap an error from the cluster in the exception that the tool reports."""
    return TransactionCommandRefused(
        f"{what}: {message_of(error)}. Enable debug logging for additional detail."
    )


_Errors = (ApiError, CallTimedOut, UnsupportedVersion)


async def _list(cluster: Cluster, given: Namespace) -> Iterable[str]:
    duration = given.duration_filter
    try:
        listed = await list_all_transactions(
            cluster,
            running_longer_than_ms=-1 if duration is None else duration,
            id_pattern=given.transactional_id_pattern,
        )
    except _Errors as error:
        raise failed("Failed to list transactions", error) from error

    rows = [
        (listing.transactional_id, listing.coordinator, listing.producer_id, listing.state)
        for listing in listed
    ]
    return pretty_table(("TransactionalId", "Coordinator", "ProducerId", "TransactionState"), rows)


async def _describe(cluster: Cluster, given: Namespace) -> Iterable[str]:
    transactional_id = given.transactional_id
    try:
        described = await cluster.call(describe_transaction(transactional_id))
        coordinators = {
            listing.transactional_id: listing.coordinator for listing in await list_all_transactions(cluster)
        }
    except _Errors as error:
        what = f"Failed to describe transaction state of transactional-id `{transactional_id}`"
        raise failed(what, error) from error

    started = described.started_at_ms
    row = (
        coordinators.get(transactional_id, -1),
        transactional_id,
        *described.producer,
        described.state,
        described.timeout_ms,
        started,
        None if started is None else _now_ms() - started,
        ",".join(map(str, described.partitions)),
    )
    headers = (
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    )
    return pretty_table(headers, [row])


async def _describe_producers(cluster: Cluster, given: Namespace) -> Iterable[str]:
    partition = _partition(given)
    broker = given.broker_id
    try:
        producers = (await fetch_active_producers(cluster, [partition], broker))[partition]
    except _Errors as error:
        replica = "leader" if broker is None else f"broker {broker}"
        what = f"Failed to describe producers for partition {partition} on {replica}"
        raise failed(what, error) from error

    headers = (
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    )
    rows = [
        (
            *state.producer,
            state.coordinator_epoch,
            state.last_sequence,
            state.last_timestamp,
            state.transaction_start,
        )
        for state in producers
    ]
    return pretty_table(headers, rows)


async def _abort(cluster: Cluster, given: Namespace) -> Iterable[str]:
    partition = _partition(given)
    start = given.start_offset
    producer, epoch = _given_producer(given) if start is None else await _open(cluster, partition, start)

    try:
        view = await cluster.refresh([partition.topic])
        leader = view.leader(partition)
        if leader == NO_LEADER:
            raise TransactionCommandRefused(f"Partition {partition} has no leader")
        await cluster.call(abort_transaction(leader, partition, producer, epoch))
    except _Errors as error:
        specification = (
            f"AbortTransactionSpec(topicPartition={partition}, producerId={producer.id}, "
            f"producerEpoch={producer.epoch}, coordinatorEpoch={epoch})"
        )
        raise failed(f"Failed to abort transaction {specification}", error) from error
    return ()


def _given_producer(given: Namespace) -> tuple[ProducerIdAndEpoch, int]:
    """Return the producer and coordinator epoch given on the command line."""
    producer_id = given.producer_id
    if producer_id is None:
        raise TransactionCommandRefused(
            "The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or "
            "above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)"
        )

    for name, epoch in (
        ("producer-epoch", given.producer_epoch),
        ("coordinator-epoch", given.coordinator_epoch),
    ):
        if epoch is None:
            raise TransactionCommandRefused(f"Missing required argument --{name}")

    producer = ProducerIdAndEpoch(producer_id, given.producer_epoch)
    return producer, max(0, given.coordinator_epoch)


async def _open(cluster: Cluster, partition: TopicPartition, start: int) -> tuple[ProducerIdAndEpoch, int]:
    """Return the producer whose open transaction starts at offset `start`, and its coordinator epoch."""
    try:
        producers = (await fetch_active_producers(cluster, [partition]))[partition]
    except _Errors as error:
        raise failed(f"Failed to validate producer state for partition {partition}", error) from error

    for state in producers:
        if state.transaction_start == start:
            return state.producer, max(0, state.coordinator_epoch)
    raise TransactionCommandRefused(
        f"Could not find any open transactions starting at offset {start} on partition {partition}"
    )


async def _find_hanging(cluster: Cluster, given: Namespace) -> Iterable[str]:
    topic = given.topic
    broker = given.broker_id
    if topic is None and broker is None:
        raise TransactionCommandRefused(
            "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the "
            "search"
        )
    if given.partition is not None and topic is None:
        raise TransactionCommandRefused("The --partition argument requires --topic to be provided")

    try:
        hanging = await find_hanging_transactions(
            cluster,
            topic,
            given.partition,
            broker,
            older_than_ms=_now_ms() - given.max_transaction_timeout * 60_000,
        )
    except _Errors as error:
        raise failed("Failed to find hanging transactions", error) from error

    headers = (
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    )
    rows = [
        (
            *partition,
            *state.producer,
            state.coordinator_epoch,
            state.transaction_start,
            state.last_timestamp,
            (_now_ms() - state.last_timestamp) // 60_000,
        )
        for partition, state in hanging
    ]
    return pretty_table(headers, rows)


async def _force_terminate(cluster: Cluster, given: Namespace) -> Iterable[str]:
    transactional_id = given.transactional_id
    try:
        await cluster.call(fence_producer(transactional_id))
    except _Errors as error:
        what = f"Failed to force terminate transactionalId `{transactional_id}`"
        raise failed(what, error) from error
    return ()


COMMANDS: Final[Mapping[str, Callable[[Cluster, Namespace], Awaitable[Iterable[str]]]]] = {
    "list": _list,
    "describe": _describe,
    "describe-producers": _describe_producers,
    "abort": _abort,
    "find-hanging": _find_hanging,
    "forceTerminateTransaction": _force_terminate,
}


def _partition(given: Namespace) -> TopicPartition:
    return TopicPartition(given.topic, given.partition)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
