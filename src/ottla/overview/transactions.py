"""Finds a cluster's open transactions, and the partitions that they are blocking."""

from dataclasses import replace
from typing import Any, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST
from ottla.client.core.admin.transactions import describe_producers, describe_transaction, list_transactions
from ottla.client.core.call import Node
from ottla.client.runtime.ports import wall_ms
from ottla.overview.brokers import FAILURES, Brokers, call_once, fetch_leader_offsets, probe_brokers
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, AuthorizationFailed, ErrorCode
from ottla.protocol.ids import TopicPartition

_OPEN = ("Ongoing", "PrepareCommit", "PrepareAbort")
_STATE_TOPIC = "__transaction_state"


class HeldPartition(NamedTuple):
    """A partition in which an open transaction is holding back `read_committed` consumers."""

    topic_partition: TopicPartition
    start_offset: int
    """The first offset of the oldest open transaction."""
    records: int | None
    """The number of records after `start_offset`, or None if unknown."""


class OpenTransaction(NamedTuple):
    """A transaction that hasn't been committed or aborted yet."""

    transactional_id: str | None
    """The transactional id, or None if no coordinator lists the transaction."""
    producer_id: int
    state: str
    """The transaction's state. Without a transactional id, the state is Hanging, or Unknown if a coordinator
    is unavailable or ACLs may hide the id."""
    duration_ms: int
    timeout_ms: int | None
    partitions: tuple[HeldPartition, ...]
    started_at_ms: int | None = None
    """The start time, which distinguishes this transaction from others with the same transactional id."""


class TransactionsState(NamedTuple):
    """All open transactions, oldest first."""

    transactions: list[OpenTransaction]
    address: str
    is_complete: bool = True
    """Whether every coordinator responded."""


async def fetch_transactions(cluster: Cluster) -> TransactionsState:
    """Find all open transactions, including hanging ones. Raises ApiError or CallTimedOut."""
    brokers = await probe_brokers(cluster)
    held = await _held_partitions(cluster, brokers)

    transactions: list[OpenTransaction] = []
    listings = await cluster.call_all(list_transactions(node) for node in sorted(brokers.responding))
    for listed in (
        transaction for listing in listings for transaction in listing if transaction.state in _OPEN
    ):
        try:
            described = await cluster.call(describe_transaction(listed.transactional_id))
        except ApiError as error:
            if error.code is ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
                continue  # it expired after it was listed
            raise
        if described.state not in _OPEN:
            continue

        now_ms = wall_ms()
        _, partitions = held.pop(listed.producer_id, (0, ()))
        transactions.append(
            OpenTransaction(
                listed.transactional_id,
                listed.producer_id,
                described.state,
                max(0, now_ms - (described.started_at_ms or now_ms)),
                described.timeout_ms,
                tuple(partitions),
                described.started_at_ms,
            )
        )

    is_complete = _have_all_coordinators_answered(cluster, brokers)
    if held:
        is_certain = is_complete and not await may_hide_ids(cluster, min(brokers.responding))
        transactions += await _unlisted(cluster, brokers, held, "Hanging" if is_certain else "Unknown")
    transactions.sort(key=lambda transaction: -transaction.duration_ms)
    return TransactionsState(transactions, cluster.address, is_complete)


def findings(state: TransactionsState) -> list[Finding]:
    """Return a finding if the list may be incomplete, or if any transactions are hanging.

    If transactions are hanging, the finding suggests aborting the oldest one.
    """
    if not state.is_complete:
        gap = Text(
            "A transaction coordinator is not responding, so its transactions are missing or are shown "
            "without an id."
        )
        look = Suggestion(Text("To see what is wrong:"), ("status", "--bootstrap-server", state.address))
        return [Finding(Severity.WARNING, gap, look)]

    if any(transaction.state == "Unknown" for transaction in state.transactions):
        hidden = Text(
            "You don't have permission to describe all transactional ids, so you can't see the state of the "
            "transactions that are shown without an id."
        )
        return [Finding(Severity.INFO, hidden)]

    blocked = [
        held
        for transaction in state.transactions
        if transaction.transactional_id is None
        for held in transaction.partitions
    ]
    if not blocked:
        return []

    (topic, partition), start_offset, _ = blocked[0]
    command = (
        *("transactions", "--bootstrap-server", state.address, "abort", "--topic", topic),
        *("--partition", str(partition), "--start-offset", str(start_offset)),
    )
    what = Text(
        "The transactions without an id are not listed by any coordinator. They will never complete, "
        "unless their ids are just hidden from you."
    )
    abort = Suggestion(Text("If you have permission to describe all transactional ids, abort one:"), command)
    return [Finding(Severity.CRITICAL, what, abort)]


async def may_hide_ids(cluster: Cluster, broker: int) -> bool:
    """Return whether ACLs may hide transactional ids, because the user lacks `Describe` on `*`.

    This needs a separate check, because listings silently omit the ids that the user can't see.
    """
    try:
        await call_once(cluster, replace(describe_transaction("*"), to=Node(broker)))
    except FAILURES as error:
        return isinstance(error, AuthorizationFailed)
    return False


def _have_all_coordinators_answered(cluster: Cluster, brokers: Brokers) -> bool:
    shards = [TopicPartition(_STATE_TOPIC, number) for number in cluster.view.partitions_of(_STATE_TOPIC)]
    return not brokers.silent and all(cluster.view.leader(shard) in brokers.responding for shard in shards)


async def _unlisted(
    cluster: Cluster, brokers: Brokers, held: dict[int, tuple[int, list[HeldPartition]]], state: str
) -> list[OpenTransaction]:
    """Return the transactions in `held` that are still open even though no coordinator lists them."""
    again = await _held_partitions(cluster, brokers)
    unlisted = []
    now_ms = wall_ms()
    for producer_id, (last_ms, partitions) in held.items():
        still_open = {
            (partition.topic_partition, partition.start_offset)
            for partition in again.get(producer_id, (0, []))[1]
        }
        remaining = tuple(
            partition
            for partition in partitions
            if (partition.topic_partition, partition.start_offset) in still_open
        )
        if remaining:
            duration_ms = max(0, now_ms - last_ms)
            unlisted.append(OpenTransaction(None, producer_id, state, duration_ms, None, remaining))
    return unlisted


async def _held_partitions(cluster: Cluster, brokers: Brokers) -> dict[int, tuple[int, list[HeldPartition]]]:
    """Map each producer id to its last write time and the partitions where it has an open transaction.

    A partition is skipped if its leader isn't responding, or if the user isn't allowed to read it.
    """
    view = await cluster.refresh(None)
    led: dict[int, list[TopicPartition]] = {node: [] for node in sorted(brokers.responding)}
    for topic in view.topics.values():
        for partition in topic.partitions.values():
            led.get(partition.leader, []).append(TopicPartition(topic.name, partition.partition))

    open_: dict[TopicPartition, Any] = {
        name: [producer for producer in producers if producer.transaction_start is not None]
        for described in await cluster.call_all(describe_producers(*entry) for entry in led.items())
        for name, producers in described.items()
        if not isinstance(producers, ApiError)
    }
    names = [name for name, producers in open_.items() if producers]
    ends = await fetch_leader_offsets(cluster, brokers, names, LATEST)

    held: dict[int, tuple[int, list[HeldPartition]]] = {}
    for name in names:
        end = ends.get(name)
        for producer in open_[name]:
            last_ms, partitions = held.get(producer.producer.id, (0, []))
            start = producer.transaction_start
            partitions.append(HeldPartition(name, start, None if end is None else end - start))
            held[producer.producer.id] = max(last_ms, producer.last_timestamp), partitions
    return held
