"""`ottla topics`: show all topics with their sizes and missing replicas."""

from typing import Any, Final

from ottla.cli.shared.overview.command import Overview, show
from ottla.cli.shared.overview.options import OPTIONS, wants_overview
from ottla.cli.shared.overview.table import Colour, Paint, number_text, size_text, table
from ottla.ottla_command import ottla_command
from ottla.overview.topics import PartitionState, TopicsState, create_command, fetch_topics

HELP: Final = f"""\
Show all topics, or the partitions of one.

usage: ottla topics [NAME] [HOST:PORT] [OPTIONS]
       ottla topics --create | --alter | --delete | …   as kafka-topics does: see ottla topics-tool --help

{OPTIONS}"""


def run(arguments: list[str]) -> int:
    if not wants_overview(arguments):
        from ottla.cli.kafka.topics import main as topics_tool

        return topics_tool.run(arguments)

    return show(Overview("topics", HELP, fetch_topics, screen, as_json, named=True), arguments)


def screen(state: TopicsState, paint: Paint) -> list[str]:
    if not state.partitions:
        command = ottla_command(*create_command(state.bootstrap, "NAME"))
        return [f"There are no topics yet. To create one: {command}"]
    return _one(state, paint) if state.is_one else _all(state, paint)


def _all(state: TopicsState, paint: Paint) -> list[str]:
    rows = [
        (
            name,
            len(partitions),
            max(len(each.described.replicas) for each in partitions),
            _sum([each.records for each in partitions]),
            _size(_sum([each.size for each in partitions])),
            paint(_problems_text(partitions), Colour.RED),
        )
        for name, partitions in state.partitions.items()
    ]
    return table(("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", "SIZE", ""), rows)


def _problems_text(partitions: list[PartitionState]) -> str:
    texts = [f"{each.topic_partition.partition}: {each.problem}" for each in partitions if each.problem]
    return ", ".join(texts[:3]) + (f" and {len(texts) - 3} more" if len(texts) > 3 else "")


def _one(state: TopicsState, paint: Paint) -> list[str]:
    [partitions] = state.partitions.values()
    rows = [
        (
            each.topic_partition.partition,
            "none" if each.described.leader is None else each.described.leader,
            _ids(each.described.replicas),
            _ids(each.described.isr),
            number_text(each.start),
            number_text(each.end),
            _size(each.size),
            paint(each.problem, Colour.RED),
        )
        for each in partitions
    ]
    return table(("PARTITION", "LEADER", "REPLICAS", "ISR", "START OFFSET", "END OFFSET", "SIZE", ""), rows)


def as_json(state: TopicsState) -> Any:
    return {
        name: [
            {
                "partition": each.topic_partition.partition,
                "leader": each.described.leader,
                "replicas": each.described.replicas,
                "isr": each.described.isr,
                "startOffset": each.start,
                "endOffset": each.end,
                "size": each.size,
            }
            for each in partitions
        ]
        for name, partitions in state.partitions.items()
    }


def _sum(amounts: list[int | None]) -> int | None:
    known = [amount for amount in amounts if amount is not None]
    return sum(known) if known else None


def _size(size: int | None) -> str:
    return "?" if size is None else size_text(size)


def _ids(brokers: tuple[int, ...]) -> str:
    return ",".join(map(str, brokers))
