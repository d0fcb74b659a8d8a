"""The subcommands of `ottla groups` that show groups and their lag."""

from datetime import UTC, datetime
from functools import partial
from typing import Any

import click

from ottla.cli.commands.groups.requests import resend_json
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.name_completion import complete_groups
from ottla.cli.terminal.output import Screen, format_number, styled, table
from ottla.cli.workflows.overview import Overview, view_options
from ottla.cli.workflows.waits import describe_waits, wait_json
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState
from ottla.client.core.dead_letter import group_of
from ottla.client.core.health import format_position
from ottla.overview.groups import GroupProgress, GroupsState, dead_group, fetch_groups
from ottla.overview.phrases import format_duration
from ottla.overview.readers import READING_S, Readers, describe_unreadable_topic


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
    """List all groups with their lag and pending requests."""
    return _show(target, None, view)


@click.command()
@cluster_options("GROUP", complete_groups)
@view_options
def describe(target: TargetCluster, group: str, **view: Any) -> int:
    """Describe a group or sink:NAME. Shows its members, offsets, last rebalance and requests."""
    return _show(target, group, view)


def _show(target: TargetCluster, group: str | None, view: dict[str, Any]) -> int:
    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)

        def with_requests(state: GroupsState) -> Screen:
            waits = (wait for progress in state.groups for wait in progress.waits)
            return [*screen(state), *describe_waits(waits, target), *_requests(readers, state)]

        def as_json(state: GroupsState) -> Any:
            return {
                progress.listing.id: _group_as_json(progress) | _requests_as_json(readers, progress.reader)
                for progress in state.groups
            }

        return await Overview(with_requests, as_json).show(partial(_fetch, readers, group), **view)

    return run_connected(target, work)


async def _fetch(readers: Readers, name: str | None) -> GroupsState:
    """Fetch one group or all groups, including any that don't currently exist but have requests."""
    await readers.refresh(READING_S)
    if name is None:
        state = await fetch_groups(readers.cluster, None)
        requested = {group_of(reader) for reader in readers.names() if readers.has_open_requests(reader)}
        unlisted = sorted(requested - {group.listing.id for group in state.groups})
        if state.gap is None:
            state = state._replace(groups=[*state.groups, *map(dead_group, unlisted)])
    elif (reader := readers.resolve(name)) in readers.names():
        state = await fetch_groups(readers.cluster, group_of(reader), missing_ok=True)
    else:
        state = await fetch_groups(readers.cluster, name)
    return await readers.attach_to(state)


def _requests(readers: Readers, state: GroupsState) -> Screen:
    """List the open requests, plus the recent ones if only one group is shown."""
    rows: list[tuple[str, ...]] = []
    for group in state.groups:
        if group.reader is None:
            continue
        for skip in readers.skips(group.reader):
            records = format_position(skip.partition, skip.offset)
            rows.append((group.listing.id, "skip", records, "requested"))
        for status in readers.resends(group.reader):
            if status.is_open or state.is_one:
                records = f"{status.request.partition}@{status.request.offsets}"
                progress = f"{status.state}: {status.obstacle or f'{status.finished} finished'}"
                rows.append((group.listing.id, "reprocess", records, progress))

    unread: Screen = [describe_unreadable_topic(topic, reason) for topic, reason in readers.unread.items()]
    return ["", table(("GROUP", "REQUEST", "RECORDS", "STATE"), rows), *unread] if rows else unread


def _requests_as_json(readers: Readers, reader: str | None) -> dict[str, Any]:
    if reader is None:
        return {"deadLetterTopic": None, "skips": [], "reprocessing": []}
    return {
        "deadLetterTopic": readers.state_topic_of(reader).dead_letter_topic,
        "skips": [{**skip.partition._asdict(), "offset": skip.offset} for skip in readers.skips(reader)],
        "reprocessing": list(map(resend_json, readers.resends(reader))),
    }


def screen(state: GroupsState) -> Screen:
    if not state.is_one and state.gap is not None:
        return [*(_groups_table(state.groups) if state.groups else ()), styled(state.gap, "yellow")]
    if not state.groups:
        return ["There are no groups yet. A group is created when a consumer with a group.id subscribes."]
    return _group_details(state.groups[0], state.now_ms) if state.is_one else _groups_table(state.groups)


def _groups_table(groups: list[GroupProgress]) -> Screen:
    rows = [
        (
            group.listing.id,
            group.listing.type.value.lower(),
            styled(*_state(group)),
            "?" if group.members is None else len(group.members),
            len(group.partitions),
            format_number(group.lag),
            ", ".join(group.topics),
        )
        for group in groups
    ]
    return [table(("GROUP", "TYPE", "STATE", "MEMBERS", "PARTITIONS", "LAG", "TOPICS"), rows)]


def _group_details(group: GroupProgress, now_ms: int) -> Screen:
    rows = [
        (
            topic_partition.topic,
            topic_partition.partition,
            format_number(progress.committed),
            format_number(progress.end),
            format_number(progress.lag),
            "?" if progress.behind_ms is None else format_duration(progress.behind_ms),
            ", ".join(reader.client_id for reader in progress.readers) or "-",
            ", ".join(reader.host.lstrip("/") for reader in progress.readers),
        )
        for topic_partition, progress in group.partitions.items()
    ]

    listing = group.listing
    title = styled(listing.id, "bold", f" ({listing.type.value.lower()} group): ")
    head: Screen = [title + styled(*_state(group))]
    if (last := listing.last_rebalance) is not None:
        started = datetime.fromtimestamp(last.since_ms // 1000, UTC).astimezone()
        ago = format_duration(max(0, now_ms - last.since_ms))
        head.append(f"Last rebalance: {started:%Y-%m-%d %H:%M:%S}, {ago} ago. Reason: {last.reason}")

    if group.error is not None:
        head.append(styled(f"The coordinator did not describe the group: {group.error}", "red"))
    titles = ("TOPIC", "PARTITION", "CURRENT OFFSET", "END OFFSET", "LAG", "BEHIND", "CLIENT ID", "HOST")
    return [*head, "", table(titles, rows)] if rows else head


def _state(group: GroupProgress) -> tuple[str, str]:
    """Return the text and style with which to display a group's state."""
    state = group.listing.state
    if group.waits:
        return (f"{state.value}, stalled", "red") if group.is_stalled else (f"{state.value}, waits", "yellow")
    if state is GroupState.STABLE and group.unowned:
        partitions = "1 partition" if group.unowned == 1 else f"{group.unowned} partitions"
        return f"{state.value}, {partitions} without an owner", "yellow"
    colour = {GroupState.STABLE: "green", GroupState.EMPTY: "dim"}.get(state, "yellow")
    return state.value, colour


def _group_as_json(group: GroupProgress) -> dict[str, Any]:
    last = group.listing.last_rebalance
    return {
        "state": group.listing.state.value,
        "type": group.listing.type.value,
        "lastRebalance": None if last is None else {"sinceMs": last.since_ms, "reason": last.reason},
        "members": group.members,
        "waitingRecords": list(map(wait_json, group.waits)),
        "partitions": [
            {
                "topic": topic_partition.topic,
                "partition": topic_partition.partition,
                "committed": progress.committed,
                "end": progress.end,
                "lag": progress.lag,
                "lagMs": progress.behind_ms,
                "members": [reader.member_id for reader in progress.readers],
            }
            for topic_partition, progress in group.partitions.items()
        ],
    }
