"""`ottla transactions`: show open transactions and the consumers that wait for them."""

from typing import Any, Final

from ottla.cli.shared.overview.command import Overview, show, suggestion_text
from ottla.cli.shared.overview.options import OPTIONS, wants_overview
from ottla.cli.shared.overview.table import Colour, Paint, table
from ottla.client.cluster import Cluster
from ottla.overview.transactions import TransactionsState, fetch_transactions, findings

HELP: Final = f"""\
Show open transactions. Consumers with isolation.level=read_committed wait until they end.

usage: ottla transactions [HOST:PORT] [OPTIONS]
       ottla transactions list | describe | abort | …
           as kafka-transactions.sh does: see ottla transactions-tool --help

{OPTIONS}"""
_COMMANDS: Final = frozenset(
    {"list", "describe", "describe-producers", "abort", "find-hanging", "forceTerminateTransaction"}
)


def run(arguments: list[str]) -> int:
    if not wants_overview(arguments) or _COMMANDS.intersection(arguments):
        from ottla.cli.kafka.transactions import main as transactions_tool

        return transactions_tool.run(arguments)

    return show(Overview("transactions", HELP, _fetch_state, screen, as_json), arguments)


async def _fetch_state(cluster: Cluster, name: str | None) -> TransactionsState:
    return await fetch_transactions(cluster)


def screen(state: TransactionsState, paint: Paint) -> list[str]:
    if not state.transactions:
        return [each.what for each in findings(state)] or ["No transaction is open."]
    rows = [
        (
            each.transactional_id or paint("(unknown)", Colour.RED),
            each.state if each.state != "Hanging" else paint(each.state, Colour.RED),
            _duration(each.duration_ms),
            None if each.timeout_ms is None else _duration(each.timeout_ms),
            ", ".join(
                f"{held.topic_partition} from {held.start_offset:,}"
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
    for finding in findings(state):
        lines += ["", f"{finding.what} " + suggestion_text(finding.suggestion, separator="\n  ")]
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
                    "topic": held.topic_partition.topic,
                    "partition": held.topic_partition.partition,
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
