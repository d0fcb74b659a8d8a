"""The overview of open transactions."""

import time
from typing import Any, NamedTuple

from ottla.cli.shared.overview.table import Colour, Paint, table
from ottla.client.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST
from ottla.client.core.admin.transactions import describe_transaction
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.offsets import find_offsets
from ottla.client.transactions import all_transactions, producers_of
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.node.ottla_command import ottla_command


class HeldPartition(NamedTuple):
    """A partition that `read_committed` consumers cannot read to its end."""

    name: TopicPartition
    start_offset: int
    """First offset of the oldest open transaction."""
    records: int | None
    """Number of records after it, or None if unknown."""


class OpenTransaction(NamedTuple):
    """A transaction that has not ended."""

    transactional_id: str | None
    """None for a hanging transaction, which no coordinator knows."""
    producer_id: int
    state: str
    duration_ms: int
    timeout_ms: int | None
    partitions: tuple[HeldPartition, ...]


class TransactionsState(NamedTuple):
    """All open transactions, the oldest first."""

    transactions: list[OpenTransaction]
    address: str


async def fetch_state(cluster: Cluster, name: str | None) -> TransactionsState:
    """Find all open transactions, including hanging ones. Raises ApiError, CallTimedOut."""
    del name
    held = await _held_partitions(cluster)
    transactions: list[OpenTransaction] = []
    for listed in await all_transactions(cluster):
        try:
            described = await cluster.call(describe_transaction(listed.transactional_id))
        except ApiError as error:
            if error.code is ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
                continue  # it has expired meanwhile
            raise
        if described.state not in ("Ongoing", "PrepareCommit", "PrepareAbort"):
            continue
        now_ms = time.time_ns() // 1_000_000
        _, partitions = held.pop(listed.producer_id, (0, ()))
        transactions.append(
            OpenTransaction(
                listed.transactional_id,
                listed.producer_id,
                described.state,
                now_ms - (described.started_at_ms or now_ms),
                described.timeout_ms,
                tuple(partitions),
            )
        )
    if held:
        transactions += await _hanging(cluster, held)
    transactions.sort(key=lambda each: -each.duration_ms)
    return TransactionsState(transactions, cluster.address)


async def _hanging(
    cluster: Cluster, held: dict[int, tuple[int, list[HeldPartition]]]
) -> list[OpenTransaction]:
    """Return the transactions of `held` that are still open, although no coordinator knows them."""
    now_ms, again = time.time_ns() // 1_000_000, await _held_partitions(cluster)
    hanging = []
    for producer_id, (last_ms, partitions) in held.items():
        still_open = {(each.name, each.start_offset) for each in again.get(producer_id, (0, []))[1]}
        left = tuple(each for each in partitions if (each.name, each.start_offset) in still_open)
        if left:
            hanging.append(OpenTransaction(None, producer_id, "Hanging", now_ms - last_ms, None, left))
    return hanging


async def _held_partitions(cluster: Cluster) -> dict[int, tuple[int, list[HeldPartition]]]:
    """Return partitions with open transactions by producer id, with the time of its last record."""
    view = await cluster.refresh(None)
    led = [
        TopicPartition(topic.name, partition.partition)
        for topic in view.topics.values()
        for partition in topic.partitions.values()
        if partition.leader != NO_LEADER
    ]
    open_: dict[TopicPartition, Any] = {
        name: [producer for producer in producers if producer.transaction_start is not None]
        for name, producers in (await producers_of(cluster, led)).items()
    }
    names = [name for name, producers in open_.items() if producers]
    found = (await find_offsets(cluster, dict.fromkeys(names, LATEST))).results if names else {}
    held: dict[int, tuple[int, list[HeldPartition]]] = {}
    for name in names:
        end = found[name].offset if name in found else None
        for producer in open_[name]:
            last_ms, partitions = held.get(producer.producer.id, (0, []))
            start = producer.transaction_start
            partitions.append(HeldPartition(name, start, None if end is None else end - start))
            held[producer.producer.id] = max(last_ms, producer.last_timestamp), partitions
    return held


def screen(state: TransactionsState, paint: Paint) -> list[str]:
    if not state.transactions:
        return ["No transaction is open."]
    rows = [
        (
            each.transactional_id or paint("(unknown)", Colour.RED),
            each.state if each.state != "Hanging" else paint(each.state, Colour.RED),
            _duration(each.duration_ms),
            None if each.timeout_ms is None else _duration(each.timeout_ms),
            ", ".join(
                f"{held.name} from {held.start_offset:,}"
                + (
                    ""
                    if held.records is None
                    else f" ({held.records:,} record{'s' if held.records != 1 else ''})"
                )
                for held in each.partitions
            ),
        )
        for each in state.transactions
    ]
    lines = table(("TRANSACTIONAL ID", "STATE", "DURATION", "TIMEOUT", "BLOCKS CONSUMERS OF"), rows)
    hanging = [each for each in state.transactions if each.transactional_id is None and each.partitions]
    if hanging:
        held = hanging[0].partitions[0]
        command = ottla_command(
            "transactions",
            *("--bootstrap-server", state.address, "abort", "--topic", held.name.topic),
            *("--partition", str(held.name.partition), "--start-offset", str(held.start_offset)),
        )
        lines += [
            "",
            "No coordinator knows the transactions without an id, so nothing will end them. To abort one:",
            f"  {command}",
        ]
    return lines


def as_json(state: TransactionsState) -> Any:
    return [
        {
            "transactionalId": each.transactional_id,
            "producerId": each.producer_id,
            "state": each.state,
            "durationMs": each.duration_ms,
            "timeoutMs": each.timeout_ms,
            "partitions": [
                {
                    "topic": held.name.topic,
                    "partition": held.name.partition,
                    "startOffset": held.start_offset,
                    "records": held.records,
                }
                for held in each.partitions
            ],
        }
        for each in state.transactions
    ]


def _duration(duration_ms: int) -> str:
    """Return a duration as people write it, such as 1 min 5 s."""
    seconds = duration_ms // 1_000
    if seconds < 60:
        return f"{duration_ms / 1_000:.1f} s"
    minutes, seconds = divmod(seconds, 60)
    if minutes < 60:
        return f"{minutes} min {seconds} s"
    return f"{minutes // 60} h {minutes % 60} min"
