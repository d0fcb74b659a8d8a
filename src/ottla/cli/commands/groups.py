"""`ottla groups`: show all groups and their lag."""

from datetime import UTC, datetime
from typing import Any, Final

from ottla.cli.shared.overview.command import Overview, show
from ottla.cli.shared.overview.options import OPTIONS, wants_overview
from ottla.cli.shared.overview.table import Colour, Paint, number_text, table
from ottla.client.core.admin.groups import GroupState
from ottla.overview.groups import GroupProgress, GroupsState, fetch_groups
from ottla.overview.phrases import duration_text

HELP: Final = f"""\
Show all groups, or the members and partitions of one and why it last rebalanced.

usage: ottla groups [NAME] [HOST:PORT] [OPTIONS]
       ottla groups --list …   as kafka-groups does: see ottla groups-tool --help

{OPTIONS}"""


def run(arguments: list[str]) -> int:
    if not wants_overview(arguments):
        from ottla.cli.kafka.groups import main as groups_tool

        return groups_tool.run(arguments)

    return show(Overview("groups", HELP, fetch_groups, screen, as_json, named=True), arguments)


def screen(state: GroupsState, paint: Paint) -> list[str]:
    if not state.is_one and state.gap is not None:
        return [*(_all(state.groups, paint) if state.groups else ()), paint(state.gap, Colour.YELLOW)]
    if not state.groups:
        return ["There are no groups yet. A group is created when a consumer with a group.id subscribes."]
    return _one(state.groups[0], state.now_ms, paint) if state.is_one else _all(state.groups, paint)


def _all(groups: list[GroupProgress], paint: Paint) -> list[str]:
    rows = [
        (
            each.listing.id,
            each.listing.type.value.lower(),
            _state(each, paint),
            "?" if each.members is None else len(each.members),
            len(each.partitions),
            number_text(each.lag),
            ", ".join(each.topics),
        )
        for each in groups
    ]
    return table(("GROUP", "TYPE", "STATE", "MEMBERS", "PARTITIONS", "LAG", "TOPICS"), rows)


def _one(group: GroupProgress, now_ms: int, paint: Paint) -> list[str]:
    rows = [
        (
            topic_partition.topic,
            topic_partition.partition,
            number_text(each.committed),
            number_text(each.end),
            number_text(each.lag),
            "?" if each.behind_ms is None else duration_text(each.behind_ms),
            ", ".join(reader.client_id for reader in each.readers) or "-",
            ", ".join(reader.host.lstrip("/") for reader in each.readers),
        )
        for topic_partition, each in group.partitions.items()
    ]
    listing = group.listing
    head = [f"{paint(listing.id, Colour.BOLD)} ({listing.type.value.lower()} group): {_state(group, paint)}"]
    if (last := listing.last_rebalance) is not None:
        at = datetime.fromtimestamp(last.since_ms // 1000, UTC).astimezone()
        ago = duration_text(max(0, now_ms - last.since_ms))
        head.append(f"Last rebalance: {at:%Y-%m-%d %H:%M:%S}, {ago} ago. Reason: {last.reason}")
    if group.error is not None:
        head.append(paint(f"The coordinator did not describe the group: {group.error}", Colour.RED))
    titles = ("TOPIC", "PARTITION", "CURRENT OFFSET", "END OFFSET", "LAG", "BEHIND", "CLIENT ID", "HOST")
    return [*head, *(["", *table(titles, rows)] if rows else [])]


def _state(group: GroupProgress, paint: Paint) -> str:
    state = group.listing.state
    if state is GroupState.STABLE and group.unowned:
        partitions = "1 partition" if group.unowned == 1 else f"{group.unowned} partitions"
        return paint(f"{state.value}, {partitions} without an owner", Colour.YELLOW)
    colour = {GroupState.STABLE: Colour.GREEN, GroupState.EMPTY: Colour.FAINT}.get(state, Colour.YELLOW)
    return paint(state.value, colour)


def as_json(state: GroupsState) -> Any:
    return {each.listing.id: _group_as_json(each) for each in state.groups}


def _group_as_json(group: GroupProgress) -> dict[str, Any]:
    last = group.listing.last_rebalance
    return {
        "state": group.listing.state.value,
        "type": group.listing.type.value,
        "lastRebalance": None if last is None else {"sinceMs": last.since_ms, "reason": last.reason},
        "members": group.members,
        "partitions": [
            {
                "topic": topic_partition.topic,
                "partition": topic_partition.partition,
                "committed": each.committed,
                "end": each.end,
                "lag": each.lag,
                "behindMs": each.behind_ms,
                "members": [reader.member_id for reader in each.readers],
            }
            for topic_partition, each in group.partitions.items()
        ],
    }
