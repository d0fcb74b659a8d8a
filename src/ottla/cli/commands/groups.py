"""`ottla groups`: show all groups and their lag."""

from typing import Final

from ottla.cli.shared.overview.command import Overview, show
from ottla.cli.shared.overview.options import OPTIONS, wants_overview

HELP: Final = f"""\
Show all groups, or the members and partitions of one and why it last rebalanced.

usage: ottla groups [NAME] [HOST:PORT] [OPTIONS]
       ottla groups --list …   as kafka-groups does: see ottla groups-tool --help

{OPTIONS}"""


def run(arguments: list[str]) -> int:
    if not wants_overview(arguments):
        from ottla.cli.kafka.groups import main as groups_tool

        return groups_tool.run(arguments)
    from ottla.cli.group_overview.overview import as_json, screen
    from ottla.cli.group_overview.progress import fetch_groups

    return show(Overview("groups", HELP, fetch_groups, screen, as_json, named=True), arguments)
