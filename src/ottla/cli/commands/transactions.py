"""`ottla transactions`: show open transactions and the partitions that they block."""

from functools import partial
from typing import Any

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options
from ottla.cli.targets.hints import format_hint, with_config
from ottla.cli.terminal.output import Screen, styled, wrap_paragraph
from ottla.cli.workflows.overview import Overview, view_options
from ottla.overview.phrases import format_duration
from ottla.overview.text import fill
from ottla.overview.transactions import OpenTransaction, TransactionsState, fetch_transactions, findings


@click.command()
@cluster_options()
@view_options
def command(target: TargetCluster, **view: Any) -> int:
    """Show open transactions. Consumers with isolation.level=read_committed wait until they commit or abort.

    You can also use kafka-transactions.sh actions such as abort: see transactions-tool --help.
    """
    overview = Overview(partial(screen, config=target.command_config), as_json)
    return overview.show_cluster(target, fetch_transactions, **view)


def screen(state: TransactionsState, config: str | None = None) -> Screen:
    """Format the transactions, adding `--command-config CONFIG` to suggested commands."""
    if not state.transactions:
        return [_wrapped(finding.what) for finding in findings(state)] or ["No open transactions."]

    lines: Screen = [line for transaction in state.transactions for line in (*_describe(transaction), "")]
    for finding in findings(state):
        hint = finding.suggestion
        if hint is not None:
            hint = hint._replace(command=with_config(hint.command, config))
        lines += [_wrapped(finding.what), format_hint(hint, separator="\n  "), ""]
    return lines[:-1]


def _wrapped(paragraph: str) -> str:
    return "\n".join(wrap_paragraph(paragraph, "", width=80))


def _describe(transaction: OpenTransaction) -> Screen:
    """Describe a transaction on several lines, because ids and topic names are often too long for a table."""
    timing = f" for {format_duration(transaction.duration_ms)}"
    if transaction.timeout_ms is not None:
        timing += f" (timeout: {format_duration(transaction.timeout_ms)})"
    lines: Screen = [
        styled(transaction.transactional_id or "(unknown id)", "bold"),
        styled(f"  {transaction.state}", "red" if transaction.state == "Hanging" else "", timing),
    ]

    for partition, start_offset, records in transaction.partitions:
        count = "" if records is None else fill(" ({n} record)| ({n:,} records)", {"n": records})
        lines.append(f"  blocks {partition} from offset {start_offset:,}{count}")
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
