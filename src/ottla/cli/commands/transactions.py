"""`ottla transactions`: show open transactions and the partitions that they block."""

from typing import Any

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options
from ottla.cli.toolkit.output import Screen, format_suggestion, styled, table
from ottla.cli.toolkit.overview import Overview, view_options
from ottla.overview.transactions import TransactionsState, fetch_transactions, findings


@click.command()
@cluster_options()
@view_options
def command(target: TargetCluster, **view: Any) -> int:
    """Show open transactions. Consumers with isolation.level=read_committed wait until they commit or abort.

    You can also use kafka-transactions.sh actions such as abort: see transactions-tool --help.
    """
    return Overview(screen, as_json).show_cluster(target, fetch_transactions, **view)


def screen(state: TransactionsState) -> Screen:
    if not state.transactions:
        return [finding.what for finding in findings(state)] or ["No open transactions."]

    rows = [
        (
            transaction.transactional_id or styled("(unknown)", "red"),
            transaction.state if transaction.state != "Hanging" else styled(transaction.state, "red"),
            _format_duration(transaction.duration_ms),
            None if transaction.timeout_ms is None else _format_duration(transaction.timeout_ms),
            ", ".join(
                f"{partition.topic_partition} from {partition.start_offset:,}"
                + (
                    ""
                    if partition.records is None
                    else f" ({partition.records:,} record{'s' if partition.records != 1 else ''})"
                )
                for partition in transaction.partitions
            ),
        )
        for transaction in state.transactions
    ]

    lines: Screen = [table(("TRANSACTIONAL ID", "STATE", "DURATION", "TIMEOUT", "BLOCKS CONSUMERS OF"), rows)]
    for finding in findings(state):
        lines += ["", f"{finding.what} " + format_suggestion(finding.suggestion, separator="\n  ")]
    return lines


def as_json(state: TransactionsState) -> Any:
    return [
        {
            "transactionalId": transaction.transactional_id,
            "producerId": transaction.producer_id,
            "state": transaction.state,
            "durationMs": transaction.duration_ms,
            "timeoutMs": transaction.timeout_ms,
            "partitions": [
                {
                    "topic": partition.topic_partition.topic,
                    "partition": partition.topic_partition.partition,
                    "startOffset": partition.start_offset,
                    "records": partition.records,
                }
                for partition in transaction.partitions
            ],
        }
        for transaction in state.transactions
    ]


def _format_duration(duration_ms: int) -> str:
    """Format a duration for display, such as 1 min 5 s."""
    seconds = duration_ms // 1_000
    if seconds < 60:
        return f"{duration_ms / 1_000:.1f} s"
    minutes, seconds = divmod(seconds, 60)
    if minutes < 60:
        return f"{minutes} min {seconds} s"
    return f"{minutes // 60} h {minutes % 60} min"
