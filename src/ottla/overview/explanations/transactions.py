"""Explains why `read_committed` consumers are stuck behind an open transaction."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST
from ottla.client.core.admin.transactions import (
    ActiveProducer,
    DescribedTransaction,
    describe_producers,
    describe_transaction,
    list_transactions,
)
from ottla.client.core.call import Call, Node
from ottla.overview.brokers import Brokers, call_each, call_or_none, fetch_leader_offsets
from ottla.overview.explanations.explanation import Explanation, command, option
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.phrases import format_duration, join_truncated
from ottla.overview.text import Text
from ottla.overview.transactions import may_hide_ids
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition

_LONG_MS: Final = 10_000
"""A transaction isn't considered a problem until it has been open for this long."""
_VERY_LONG_MS: Final = 60_000
_TRANSACTIONS_MAX: Final = 50
_SHOWN_PARTITIONS: Final = 5
_OPEN: Final = ("Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence")


class Blocked(NamedTuple):
    """A partition whose last stable offset is below its end offset."""

    partition: TopicPartition
    stable: int
    end: int


class Blocker(NamedTuple):
    """An open transaction, and the partitions in which it is the oldest one."""

    partitions: Sequence[Blocked]
    producer: ActiveProducer | None
    """The transaction's producer, or None if the leader doesn't report it."""
    transaction: DescribedTransaction | None
    """The coordinator's description, or None if none of the coordinators knows the transaction."""
    is_search_complete: bool
    """Whether every coordinator responded."""
    may_be_hidden: bool
    """Whether `transaction` might be None only because ACLs hide it."""

    def age_ms(self, now_ms: int) -> int | None:
        if self.transaction is not None and self.transaction.started_at_ms is not None:
            return max(0, now_ms - self.transaction.started_at_ms)
        return None if self.producer is None else max(0, now_ms - self.producer.last_timestamp)


async def fetch_blocked(
    cluster: Cluster, brokers: Brokers, partitions: Collection[TopicPartition]
) -> tuple[list[Blocked], list[TopicPartition]]:
    """Return the blocked partitions, and those whose leader is responding but did not report its offsets."""
    # Look up the end offsets first, so that records appended between the two lookups don't look like an open
    # transaction.
    ends = await fetch_leader_offsets(cluster, brokers, partitions, LATEST)
    stable = await fetch_leader_offsets(cluster, brokers, ends, LATEST, read_committed=True)
    blocked = [
        Blocked(name, offset, ends[name]) for name, offset in sorted(stable.items()) if offset < ends[name]
    ]
    led = (name for name in partitions if cluster.view.leader(name) in brokers.responding)
    return blocked, sorted(name for name in led if name not in stable)


def explain_unchecked(names: Sequence[TopicPartition], bootstrap: str) -> Explanation:
    """Explain that these partitions may have an open transaction."""
    return Explanation(
        "transactions-unchecked",
        Severity.UNKNOWN,
        Text("Are read_committed consumers of {name} stuck?", name=join_truncated(names)),
        Text("That is unknown, because a leader did not respond in time."),
        (
            Text(
                "No leader reported the last stable offset of {partitions}.", partitions=join_truncated(names)
            ),
        ),
        (Suggestion(Text("To see the transactions of all topics:"), command("transactions", bootstrap)),),
        counts_for_cluster=True,
    )


async def fetch_blockers(cluster: Cluster, brokers: Brokers, blocked: Sequence[Blocked]) -> list[Blocker]:
    """Find the open transactions that block `read_committed` consumers of these partitions."""
    if not blocked:
        return []

    producers = await _oldest_producers(cluster, blocked)
    by_producer: dict[int | None, list[Blocked]] = {}
    for held in blocked:
        producer = producers.get(held.partition)
        by_producer.setdefault(None if producer is None else producer.producer.id, []).append(held)

    oldest = sorted(
        {active.producer.id: active for active in sorted(producers.values())}.values(),
        key=lambda active: active.last_timestamp,
    )
    ids = [active.producer.id for active in oldest[:_TRANSACTIONS_MAX]]
    transactions, is_complete = await _transactions(cluster, brokers, ids)
    hides_ids = len(transactions) < len(ids) and await may_hide_ids(cluster, min(brokers.responding))

    # Check again, because a transaction that has just finished would look like one that no coordinator knows.
    again = await fetch_leader_offsets(
        cluster, brokers, [held.partition for held in blocked], LATEST, read_committed=True
    )

    blockers = []
    for id_ in (*ids, None):
        still = [held for held in by_producer.get(id_, ()) if again.get(held.partition) == held.stable]
        transaction = transactions.get(id_)
        covered = [held for held in still if transaction and held.partition in transaction.partitions]
        if transaction is not None and transaction.state != "Ongoing":
            covered = still  # the coordinator drops partitions while completing a transaction
        for held_partitions, described in (
            (covered, transaction),
            ([held for held in still if held not in covered], None),
        ):
            if held_partitions:
                producer = producers.get(held_partitions[0].partition)
                may_be_hidden = hides_ids and transaction is None
                blockers.append(Blocker(held_partitions, producer, described, is_complete, may_be_hidden))
    return blockers


async def _oldest_producers(
    cluster: Cluster, blocked: Iterable[Blocked]
) -> dict[TopicPartition, ActiveProducer]:
    led: dict[int, list[TopicPartition]] = {}
    for held in blocked:
        led.setdefault(cluster.view.leader(held.partition), []).append(held.partition)
    answers = await call_each(cluster, [describe_producers(*entry) for entry in led.items()])

    oldest = {}
    for answer in answers:
        for name, producers in (answer or {}).items():
            if not isinstance(producers, ApiError):
                open_ = [producer for producer in producers if producer.transaction_start is not None]
                if open_:
                    oldest[name] = min(open_, key=lambda producer: producer.transaction_start or 0)
    return oldest


async def _transactions(
    cluster: Cluster, brokers: Brokers, producer_ids: Sequence[int]
) -> tuple[Mapping[int | None, DescribedTransaction], bool]:
    """Return the open transactions by producer id, and whether every coordinator responded."""
    if not producer_ids:
        return {}, False
    calls = [list_transactions(node, producer_ids=producer_ids) for node in sorted(brokers.responding)]
    lists = await call_each(cluster, calls)

    transactions: dict[int | None, DescribedTransaction] = {}
    shards = cluster.view.topics.get("__transaction_state")
    leaders = {shard.leader for shard in shards.partitions.values()} if shards else set()
    is_complete = not brokers.silent and None not in lists and leaders <= brokers.responding

    for listing in (listing for node_listings in lists for listing in node_listings or ()):
        call = describe_transaction(listing.transactional_id)
        described = await call_or_none(
            cluster, Call(call.name, Node(listing.coordinator), call.request, call.read)
        )
        if described is None:
            is_complete = False
        elif described.state in _OPEN:
            transactions[listing.producer_id] = described
    return transactions, is_complete


def explain_blocker(blocker: Blocker, now_ms: int, bootstrap: str) -> Explanation:
    """Explain why consumers are waiting for a transaction, and how to resolve it."""
    names = join_truncated(held.partition for held in blocker.partitions)
    question = Text("Why are read_committed consumers of {partitions} stuck?", partitions=names)
    age_ms = blocker.age_ms(now_ms)
    if blocker.transaction is not None:
        cause, answer, suggestions = _explain_known(blocker.transaction, age_ms or 0, bootstrap)
    elif blocker.is_search_complete and blocker.producer is not None and not blocker.may_be_hidden:
        cause, answer, suggestions = _explain_hanging(blocker.partitions[0], bootstrap)
    else:
        cause, answer, suggestions = _explain_unidentified(bootstrap)

    severity = _severity(age_ms)
    if severity is not None and blocker.may_be_hidden:
        severity = Severity.INFO  # the age comes from a record timestamp, which producers control
    return Explanation(cause, severity, question, answer, _evidence(blocker, now_ms), suggestions)


def _severity(age_ms: int | None) -> Severity | None:
    if age_ms is None:
        return Severity.INFO
    if age_ms >= _VERY_LONG_MS:
        return Severity.CRITICAL
    return Severity.WARNING if age_ms >= _LONG_MS else None


def _evidence(blocker: Blocker, now_ms: int) -> tuple[Text, ...]:
    evidence = [
        Text(
            "{partition} ends at offset {end}, but its last stable offset is {stable}.",
            partition=str(held.partition),
            end=held.end,
            stable=held.stable,
        )
        for held in blocker.partitions[:_SHOWN_PARTITIONS]
    ]
    if blocker.producer is not None:
        evidence.append(
            Text(
                "The transaction belongs to producer {id}, whose last record is {age} old.",
                id=blocker.producer.producer.id,
                age=format_duration(max(0, now_ms - blocker.producer.last_timestamp)),
            )
        )
    if blocker.transaction is not None:
        evidence.append(
            Text("Its coordinator reports its state as {state}.", state=blocker.transaction.state)
        )
    return tuple(evidence)


_Answer = tuple[str, Text, tuple[Suggestion, ...]]


def _explain_known(transaction: DescribedTransaction, age_ms: int, bootstrap: str) -> _Answer:
    id_ = transaction.transactional_id
    if transaction.state != "Ongoing":
        answer = Text(
            "The transaction of {id} is ending, but its coordinator has not written all markers yet. "
            "It can't write to a partition that is offline or has too few replicas in sync.",
            id=id_,
        )
        return (
            "transaction-ending",
            answer,
            (Suggestion(Text("To find such partitions:"), command("status", bootstrap)),),
        )

    answer = Text(
        "The producer {id} has had a transaction open for {age}. Consumers wait until it commits or aborts, "
        "or until its coordinator aborts it in {rest}.",
        id=id_,
        age=format_duration(age_ms),
        rest=format_duration(max(0, transaction.timeout_ms - age_ms)),
    )
    terminate = Suggestion(
        Text("If that producer is hanging, restart it. To abort its transaction now and fence it:"),
        command("transactions", bootstrap, "forceTerminateTransaction", *option("--transactionalId", id_)),
    )
    describe = Suggestion(
        Text("To see all partitions of the transaction:"),
        command("transactions", bootstrap, "describe", *option("--transactional-id", id_)),
    )
    return "transaction-open", answer, (describe, terminate) if age_ms >= _LONG_MS else (describe,)


def _explain_hanging(first: Blocked, bootstrap: str) -> _Answer:
    answer = Text(
        "An open transaction is not listed by any coordinator. It is hanging and will never complete, "
        "unless its transactional id is just hidden from you."
    )
    where = *option("--topic", first.partition.topic), "--partition", first.partition.partition
    abort = Suggestion(
        Text(
            "If you have permission to describe all transactional ids, abort it in {partition}:",
            partition=str(first.partition),
        ),
        command("transactions", bootstrap, "abort", *where, "--start-offset", first.stable),
    )
    return "transaction-hanging", answer, (abort,)


def _explain_unidentified(bootstrap: str) -> _Answer:
    answer = Text(
        "A transaction is open. Its owner is unknown: a coordinator is not responding, or you don't have "
        "permission to read the topic or describe the transactional id."
    )
    return (
        "transaction-unknown",
        answer,
        (Suggestion(Text("To see what is wrong:"), command("status", bootstrap)),),
    )
