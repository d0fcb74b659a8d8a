"""The subcommands of `ottla topics` that show topics."""

from functools import partial
from typing import Any, Final

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options
from ottla.cli.targets.hints import hint_command
from ottla.cli.targets.name_completion import complete_topics
from ottla.cli.terminal.output import Screen, format_number, styled, table, wrap_paragraph
from ottla.cli.workflows.overview import Overview, view_options
from ottla.client.administering.configs import describe_configs
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import ConfigEntry
from ottla.overview.default_week import describe_default_week, fetch_default_week
from ottla.overview.phrases import format_size
from ottla.overview.text import fill
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.topics import PartitionState, TopicsState, create_command, fetch_topics
from ottla.overview.units import with_unit
from ottla.protocol.errors import AuthorizationFailed

_Description = tuple[TopicsState, list[ConfigEntry] | None]
"""A topic's state and its settings. The settings are None if the user can't view them."""
_ALWAYS_SHOWN: Final = ("cleanup.policy", "min.insync.replicas", "retention.bytes", "retention.ms")


@click.command("show", hidden=True)
@cluster_options("[TOPIC]", complete_topics)
@view_options
def show_any(target: TargetCluster, topic: str | None = None, **view: Any) -> int:
    """Show all topics, or the partitions of TOPIC."""
    fetch = partial(_fetch, name=topic, copies=RemoteCopies())
    return Overview(screen, as_json).show_cluster(target, fetch, **view)


@click.command("list")
@cluster_options()
@view_options
def list_topics(target: TargetCluster, **view: Any) -> int:
    """List topics with their sizes.

    Healthy topics whose names start with _ are only counted, unless you pass --json.
    """
    fetch = partial(fetch_topics, name=None, copies=RemoteCopies())
    return Overview(screen, as_json).show_cluster(target, fetch, **view)


@click.command()
@cluster_options("TOPIC", complete_topics)
@view_options
def describe(target: TargetCluster, topic: str, **view: Any) -> int:
    """Show a topic's partitions and settings. --json includes all defaults."""
    copies = RemoteCopies()

    async def fetch(cluster: Cluster) -> _Description:
        state = await _fetch(cluster, topic, copies)
        try:
            return state, sorted((await describe_configs(cluster, [topic]))[topic])
        except AuthorizationFailed:
            return state, None

    return Overview(_description_screen, _description_json).show_cluster(target, fetch, **view)


async def _fetch(cluster: Cluster, name: str | None, copies: RemoteCopies) -> TopicsState:
    state = await fetch_topics(cluster, name, copies)
    if name is None:
        return state
    return state._replace(kept_bytes=(await fetch_default_week(cluster, [name])).kept_bytes.get(name))


def _retention_note(state: TopicsState) -> Screen:
    return (
        [] if state.kept_bytes is None else ["", *wrap_paragraph(describe_default_week(state.kept_bytes), "")]
    )


def _description_screen(description: _Description) -> Screen:
    state, entries = description
    if entries is None:
        return [*_partitions_table(state), "", "You don't have permission to see the settings of this topic."]

    rows = [
        (entry.name, with_unit(entry.name, entry.value or ""), entry.source.name)
        for entry in entries
        if not entry.is_default or entry.name in _ALWAYS_SHOWN
    ]
    return [
        *_partitions_table(state),
        "",
        table(("SETTING", "VALUE", "SOURCE"), rows),
        *_retention_note(state),
    ]


def _description_json(description: _Description) -> Any:
    state, entries = description
    [(topic, partitions)] = as_json(state).items()
    settings = entries and {entry.name: entry.value for entry in entries}
    return {"topic": topic, "partitions": partitions, "settings": settings, "keptBytes": state.kept_bytes}


def screen(state: TopicsState) -> Screen:
    if not state.partitions:
        command = hint_command(*create_command(state.bootstrap, "NAME"))
        return [f"There are no topics yet. To create one: {command}"]
    return [*_partitions_table(state), *_retention_note(state)] if state.is_one else _topics_table(state)


def _topics_table(state: TopicsState) -> Screen:
    """List the topics, but only count the healthy ones whose names start with an underscore."""
    shown = {
        name: partitions
        for name, partitions in state.partitions.items()
        if not name.startswith("_") or any(partition.problem for partition in partitions)
    }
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
        for name, partitions in shown.items()
    ]

    lines: Screen = [table(("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", *titles, ""), rows)]
    if folded := len(state.partitions) - len(shown):
        count = fill(
            "{n} healthy topic whose name starts|{n:,} healthy topics whose names start", {"n": folded}
        )
        lines += ["", f"Not shown: {count} with _. --json lists all topics."]
    return lines


def _problems_text(partitions: list[PartitionState]) -> str:
    texts = [
        f"{partition.topic_partition.partition}: {partition.problem}"
        for partition in partitions
        if partition.problem
    ]
    return ", ".join(texts[:3]) + (f" and {len(texts) - 3} more" if len(texts) > 3 else "")


def _partitions_table(state: TopicsState) -> Screen:
    [partitions] = state.partitions.values()
    titles = _size_titles(state)
    rows = [
        (
            partition.topic_partition.partition,
            "none" if partition.described.leader is None else partition.described.leader,
            _ids(partition.described.replicas),
            _ids(partition.described.isr),
            format_number(partition.start),
            format_number(partition.end),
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
    return "?" if size is None else format_size(size)


def _ids(brokers: tuple[int, ...]) -> str:
    return ",".join(map(str, brokers))
