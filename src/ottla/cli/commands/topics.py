"""`ottla topics`: show all topics with their sizes and missing replicas."""

from typing import Final

from ottla.cli.shared.overview.command import Overview, show
from ottla.cli.shared.overview.options import OPTIONS, wants_overview

HELP: Final = f"""\
Show all topics, or the partitions of one.

usage: ottla topics [NAME] [HOST:PORT] [OPTIONS]
       ottla topics --create | --alter | --delete | …   as kafka-topics does: see ottla topics-tool --help

{OPTIONS}"""


def run(arguments: list[str]) -> int:
    if not wants_overview(arguments):
        from ottla.cli.kafka.topics import main as topics_tool

        return topics_tool.run(arguments)
    from ottla.cli.topic_overview import as_json, fetch_state, screen

    return show(Overview("topics", HELP, fetch_state, screen, as_json, named=True), arguments)
