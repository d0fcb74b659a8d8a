"""The subcommands of `ottla topics` that change a topic."""

import json
from collections.abc import Awaitable, Callable
from typing import Any

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.name_completion import complete_topics
from ottla.cli.terminal.options import json_option, pairs_option
from ottla.cli.terminal.output import styled
from ottla.cli.workflows.confirmation import Confirmation, change_options
from ottla.client.administering.topics import create_topic
from ottla.client.connecting.cluster import Cluster
from ottla.ottla_command import shell_command
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.topic_changes import TopicChange, TopicPlanner
from ottla.overview.topics import fetch_topics
from ottla.overview.units import to_base_unit

_topic_options = cluster_options("TOPIC", complete_topics, is_change=True)


@click.command()
@cluster_options("TOPIC", is_change=True)
@click.option(
    "--partitions",
    "-p",
    type=click.IntRange(1, 2**31 - 1),
    metavar="COUNT",
    help="Partition count. Default: num.partitions.",
)
@click.option(
    "--replication-factor",
    "-r",
    type=click.IntRange(1, 2**15 - 1),
    metavar="COUNT",
    help="Replicas per partition. Default: default.replication.factor.",
)
@pairs_option("--config", help="A setting, such as cleanup.policy=compact or retention.ms=30d.")
@click.option("--if-not-exists", is_flag=True, help="Do nothing if the topic already exists.")
@json_option
def create(
    target: TargetCluster,
    topic: str,
    *,
    config: list[tuple[str, str]],
    if_not_exists: bool,
    as_json: bool,
    **counts: Any,
) -> None:
    """Create a topic."""
    explicit_counts = {name: count for name, count in counts.items() if count is not None}
    configs = {key: to_base_unit(key, text) for key, text in config}
    run_connected(
        target,
        lambda cluster: create_topic(
            cluster, topic, configs=configs, exist_ok=if_not_exists, **explicit_counts
        ),
    )

    if as_json:
        print(json.dumps({"status": "done", "cluster": target.bootstrap, "topic": topic}, indent=2))
    else:
        print(f"The topic {topic} exists." if if_not_exists else f"Created topic {topic}.")


def _suggest_set(_: click.Context, __: click.Parameter, setting: str | None) -> None:
    """Reject `--config`, which `create` accepts. click would suggest `--command-config` instead."""
    if setting is not None:
        raise click.UsageError(f"No such option '--config'. Did you mean {shell_command('--set', setting)}?")


@click.command("alter-config")
@_topic_options
@pairs_option("--set", "values", help="A setting, such as retention.ms=30d or retention.bytes=10GB.")
@click.option(
    "--unset", multiple=True, metavar="KEY", help="Reset a setting to the broker default. Repeatable."
)
@click.option("--config", hidden=True, expose_value=False, callback=_suggest_set)
@change_options
def alter_config(
    target: TargetCluster, topic: str, values: list[tuple[str, str]], unset: tuple[str, ...], **options: bool
) -> None:
    """Change topic settings, such as retention."""
    settings: dict[str, str | None] = {**dict(values), **dict.fromkeys(unset)}
    if not settings or len(settings) < len(values) + len(unset):
        raise click.UsageError("Specify each setting once, with --set KEY=VALUE or --unset KEY.")
    _change(
        Confirmation(target, **options), topic, lambda planner: planner.settings(settings), done="Changed"
    )


@click.command("add-partitions")
@_topic_options
@click.option(
    "--num",
    type=click.IntRange(1, 10**6),
    required=True,
    metavar="COUNT",
    help="The number of partitions to add.",
)
@change_options
def add_partitions(target: TargetCluster, topic: str, num: int, **options: bool) -> None:
    """Add partitions. This can't be undone."""
    _change(
        Confirmation(target, **options),
        topic,
        lambda planner: planner.plan_add_partitions(num),
        done="Changed",
    )


@click.command()
@_topic_options
@change_options
def empty(target: TargetCluster, topic: str, **options: bool) -> None:
    """Delete (purge) all records but keep the topic."""
    _change(Confirmation(target, **options), topic, TopicPlanner.plan_emptying, done="Emptied")


@click.command()
@_topic_options
@change_options
def delete(target: TargetCluster, topic: str, **options: bool) -> None:
    """Delete a topic and all its records."""
    _change(Confirmation(target, **options), topic, TopicPlanner.deletion, done="Deleted")


def _change(
    confirmation: Confirmation,
    topic: str,
    plan: Callable[[TopicPlanner], Awaitable[TopicChange]],
    *,
    done: str,
) -> None:
    async def work(cluster: Cluster) -> None:
        state = await fetch_topics(cluster, topic, RemoteCopies())
        topic_id = cluster.view.topic_id(topic)
        change = await plan(TopicPlanner(cluster, state.partitions[topic]))

        async def make() -> None:
            if (await cluster.refresh([topic])).topic_id(topic) != topic_id:
                raise click.ClickException("The topic was deleted after the preview. Nothing was changed.")
            await change.make()

        await confirmation.carry_out(
            make,
            effect=[*change.effects, *(styled("! ", "red", warning) for warning in change.warnings)],
            fields={
                "topic": topic,
                "effects": change.effects,
                "warnings": change.warnings,
                "recordsDeleted": change.records_deleted,
            },
            done=f"{done} topic {topic}.",
        )

    run_connected(confirmation.target, work)
