"""The subcommands of `ottla groups` that show groups and their lag."""

from datetime import UTC, datetime
from typing import Any

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.toolkit.name_completion import complete_groups
from ottla.cli.toolkit.output import Screen, number_text, styled, table
from ottla.cli.toolkit.overview import Overview, view_options
from ottla.cli.toolkit.waits import wait_json, wait_lines
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState
from ottla.overview.groups import GroupProgress, GroupsState, fetch_groups
from ottla.overview.phrases import duration_text
from ottla.overview.readers import Readers


@click.command("show", hidden=True)
@cluster_options("[GROUP]", complete_groups)
@view_options
def show_any(target: TargetCluster, group: str | None = None, **view: Any) -> int:
    """List all groups, or describe GROUP."""
    return _show(target, group, view)


@click.command("list")
@cluster_options()
@view_options
def list_groups(target: TargetCluster, **view: Any) -> int:
    """List all groups with their lag."""
    return _show(target, None, view)


@click.command()
@cluster_options("GROUP", complete_groups)
@view_options
def describe(target: TargetCluster, group: str, **view: Any) -> int:
    """Show the members, offsets and last rebalance of a group."""
    return _show(target, group, view)


def _show(target: TargetCluster, group: str | None, view: dict[str, Any]) -> int:
    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)

        async def fetch() -> GroupsState:
            return await readers.added_to(await fetch_groups(cluster, group))

        return await Overview(with_waits, as_json).show(fetch, **view)

    def with_waits(state: GroupsState) -> Screen:
        return [*screen(state), *wait_lines((wait for found in state.groups for wait in found.waits), target)]

    return run_connected(target, work)


def screen(state: GroupsState) -> Screen:
    if not state.is_one and state.gap is not None:
        return [*(_all(state.groups) if state.groups else ()), styled(state.gap, "yellow")]
    if not state.groups:
        return ["There are no groups yet. A group is created when a consumer with a group.id subscribes."]
    return _one(state.groups[0], state.now_ms) if state.is_one else _all(state.groups)


def _all(groups: list[GroupProgress]) -> Screen:
    rows = [
        (
            group.listing.id,
            group.listing.type.value.lower(),
            styled(*_state(group)),
            "?" if group.members is None else len(group.members),
            len(group.partitions),
            number_text(group.lag),
            ", ".join(group.topics),
        )
        for group in groups
    ]
    return [table(("GROUP", "TYPE", "STATE", "MEMBERS", "PARTITIONS", "LAG", "TOPICS"), rows)]


def _one(group: GroupProgress, now_ms: int) -> Screen:
    rows = [
        (
            topic_partition.topic,
            topic_partition.partition,
            number_text(progress.committed),
            number_text(progress.end),
            number_text(progress.lag),
            "?" if progress.behind_ms is None else duration_text(progress.behind_ms),
            ", ".join(reader.client_id for reader in progress.readers) or "-",
            ", ".join(reader.host.lstrip("/") for reader in progress.readers),
        )
        for topic_partition, progress in group.partitions.items()
    ]
    listing = group.listing
    title = styled(listing.id, "bold", f" ({listing.type.value.lower()} group): ")
    head: Screen = [title + styled(*_state(group))]
    if (last := listing.last_rebalance) is not None:
        at = datetime.fromtimestamp(last.since_ms // 1000, UTC).astimezone()
        ago = duration_text(max(0, now_ms - last.since_ms))
        head.append(f"Last rebalance: {at:%Y-%m-%d %H:%M:%S}, {ago} ago. Reason: {last.reason}")
    if group.error is not None:
        head.append(styled(f"The coordinator did not describe the group: {group.error}", "red"))
    titles = ("TOPIC", "PARTITION", "CURRENT OFFSET", "END OFFSET", "LAG", "BEHIND", "CLIENT ID", "HOST")
    return [*head, "", table(titles, rows)] if rows else head


def _state(group: GroupProgress) -> tuple[str, str]:
    """Return the state of a group, and its style."""
    state = group.listing.state
    if group.waits:
        return (f"{state.value}, stalled", "red") if group.is_stalled else (f"{state.value}, waits", "yellow")
    if state is GroupState.STABLE and group.unowned:
        partitions = "1 partition" if group.unowned == 1 else f"{group.unowned} partitions"
        return f"{state.value}, {partitions} without an owner", "yellow"
    colour = {GroupState.STABLE: "green", GroupState.EMPTY: "dim"}.get(state, "yellow")
    return state.value, colour


def as_json(state: GroupsState) -> Any:
    return {group.listing.id: _group_as_json(group) for group in state.groups}


def _group_as_json(group: GroupProgress) -> dict[str, Any]:
    last = group.listing.last_rebalance
    return {
        "state": group.listing.state.value,
        "type": group.listing.type.value,
        "lastRebalance": None if last is None else {"sinceMs": last.since_ms, "reason": last.reason},
        "members": group.members,
        "waits": list(map(wait_json, group.waits)),
        "partitions": [
            {
                "topic": topic_partition.topic,
                "partition": topic_partition.partition,
                "committed": progress.committed,
                "end": progress.end,
                "lag": progress.lag,
                "behindMs": progress.behind_ms,
                "members": [reader.member_id for reader in progress.readers],
            }
            for topic_partition, progress in group.partitions.items()
        ],
    }
