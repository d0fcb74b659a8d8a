"""`ottla transactions`: show open transactions and the consumers that wait for them."""

from typing import Final

from ottla.cli.shared.overview.command import Overview, show
from ottla.cli.shared.overview.options import OPTIONS, wants_overview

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
    from ottla.cli.transaction_overview import as_json, fetch_state, screen

    return show(Overview("transactions", HELP, fetch_state, screen, as_json), arguments)
