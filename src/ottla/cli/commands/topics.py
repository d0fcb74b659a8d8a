"""`ottla topics`: show, create and delete topics."""

from typing import Any

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.toolkit.default_group import DefaultGroup
from ottla.cli.toolkit.name_completion import complete_topics
from ottla.cli.toolkit.options import confirm, pairs_option, yes_option
from ottla.cli.toolkit.output import Screen, number_text, size_text, styled, table
from ottla.cli.toolkit.overview import Overview, view_options
from ottla.client.administering.topics import create_topic, delete_topics
from ottla.ottla_command import ottla_command
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.topics import PartitionState, TopicsState, create_command, fetch_topics


@click.group(cls=DefaultGroup)
def command() -> None:
    """Show, create and delete topics.

    With --list, --describe, --create, --alter or --delete, this is kafka-topics.sh: see topics-tool --help.
    """


@command.command()
@cluster_options("[TOPIC]", complete_topics)
@view_options
def show(target: TargetCluster, topic: str | None = None, **view: Any) -> int:
    """Show all topics, or the partitions of TOPIC (the default)."""
    copies = RemoteCopies()
    return Overview(screen, as_json).show_cluster(
        target, lambda cluster: fetch_topics(cluster, topic, copies), **view
    )


@command.command()
@cluster_options("TOPIC", is_change=True)
@click.option(
    "--partitions", type=click.IntRange(1, 2**31 - 1), metavar="COUNT", help="Instead of num.partitions."
)
@click.option(
    "--replication-factor",
    type=click.IntRange(1, 2**15 - 1),
    metavar="COUNT",
    help="Instead of default.replication.factor.",
)
@pairs_option("--config", help="A setting of the topic, such as cleanup.policy=compact.")
@click.option("--if-not-exists", is_flag=True, help="Succeed without a change if the topic exists.")
def create(
    target: TargetCluster, topic: str, config: list[tuple[str, str]], if_not_exists: bool, **counts: Any
) -> None:
    """Create a topic."""
    given = {name: count for name, count in counts.items() if count is not None}
    run_connected(
        target,
        lambda cluster: create_topic(cluster, topic, configs=dict(config), exist_ok=if_not_exists, **given),
    )
    print(f"The topic {topic} exists." if if_not_exists else f"Created topic {topic}.")


@command.command()
@cluster_options("TOPIC", complete_topics, is_change=True)
@yes_option
def delete(target: TargetCluster, topic: str, yes: bool) -> None:
    """Delete a topic with all its records."""
    if not yes:
        confirm(f"Delete the topic {topic} at {target.bootstrap}, with all its records?")
    run_connected(target, lambda cluster: delete_topics(cluster, [topic]))
    print(f"Deleted topic {topic}.")


def screen(state: TopicsState) -> Screen:
    if not state.partitions:
        command = ottla_command(*create_command(state.bootstrap, "NAME"))
        return [f"There are no topics yet. To create one: {command}"]
    return _one(state) if state.is_one else _all(state)


def _all(state: TopicsState) -> Screen:
    titles = _size_titles(state)
    rows = [
        (
            name,
            len(partitions),
            max(len(partition.described.replicas) for partition in partitions),
            _sum([partition.records for partition in partitions]),
            *_sizes(partitions, titles),
            styled(_problems_text(partitions), "red"),
        )
        for name, partitions in state.partitions.items()
    ]
    return [table(("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", *titles, ""), rows)]


def _problems_text(partitions: list[PartitionState]) -> str:
    texts = [
        f"{partition.topic_partition.partition}: {partition.problem}"
        for partition in partitions
        if partition.problem
    ]
    return ", ".join(texts[:3]) + (f" and {len(texts) - 3} more" if len(texts) > 3 else "")


def _one(state: TopicsState) -> Screen:
    [partitions] = state.partitions.values()
    titles = _size_titles(state)
    rows = [
        (
            partition.topic_partition.partition,
            "none" if partition.described.leader is None else partition.described.leader,
            _ids(partition.described.replicas),
            _ids(partition.described.isr),
            number_text(partition.start),
            number_text(partition.end),
            *_sizes([partition], titles),
            styled(partition.problem, "red"),
        )
        for partition in partitions
    ]
    return [
        table(("PARTITION", "LEADER", "REPLICAS", "ISR", "START OFFSET", "END OFFSET", *titles, ""), rows)
    ]


def as_json(state: TopicsState) -> Any:
    return {
        name: [
            {
                "partition": partition.topic_partition.partition,
                "leader": partition.described.leader,
                "replicas": partition.described.replicas,
                "isr": partition.described.isr,
                "startOffset": partition.start,
                "endOffset": partition.end,
                "size": partition.size,
                **_tier_json(partition),
            }
            for partition in partitions
        ]
        for name, partitions in state.partitions.items()
    }


def _tier_json(partition: PartitionState) -> dict[str, int | None]:
    tier = partition.tier
    return {"remoteSize": tier.size, "localStartOffset": tier.local_start} if tier else {}


def _size_titles(state: TopicsState) -> tuple[str, ...]:
    has_tiers = any(partition.tier for partitions in state.partitions.values() for partition in partitions)
    return ("LOCAL SIZE", "REMOTE SIZE") if has_tiers else ("SIZE",)


def _sizes(partitions: list[PartitionState], titles: tuple[str, ...]) -> list[str]:
    local = _size(_sum([partition.size for partition in partitions]))
    remote = _size(_sum([partition.remote_size for partition in partitions])) if partitions[0].tier else ""
    return [local, remote][: len(titles)]


def _sum(amounts: list[int | None]) -> int | None:
    known = [amount for amount in amounts if amount is not None]
    return sum(known) if known else None


def _size(size: int | None) -> str:
    return "?" if size is None else size_text(size)


def _ids(brokers: tuple[int, ...]) -> str:
    return ",".join(map(str, brokers))
