"""Shows the progress of groups, and why each last rebalanced."""

from datetime import UTC, datetime
from typing import Any

from ottla.cli.group_overview.progress import GroupProgress, Groups
from ottla.cli.shared.overview.table import Colour, Paint, duration_text, table
from ottla.client.core.admin.groups import GroupState


def screen(state: Groups, paint: Paint) -> list[str]:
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
            _shown(each.lag),
            ", ".join(sorted({name.topic for name in each.partitions})),
        )
        for each in groups
    ]
    return table(("GROUP", "TYPE", "STATE", "MEMBERS", "PARTITIONS", "LAG", "TOPICS"), rows)


def _one(group: GroupProgress, now_ms: int, paint: Paint) -> list[str]:
    rows = [
        (
            name.topic,
            name.partition,
            _shown(each.committed),
            _shown(each.end),
            _shown(each.lag),
            "?" if each.behind_ms is None else duration_text(each.behind_ms),
            ", ".join(reader.client_id for reader in each.readers) or "-",
            ", ".join(reader.host.lstrip("/") for reader in each.readers),
        )
        for name, each in group.partitions.items()
    ]
    listing = group.listing
    head = [f"{paint(listing.id, Colour.BOLD)} ({listing.type.value.lower()} group): {_state(group, paint)}"]
    if (last := listing.last_rebalance) is not None:
        at = datetime.fromtimestamp(last.since_ms // 1000, UTC).astimezone()
        ago = duration_text(max(0, now_ms - last.since_ms))
        head.append(f"Last rebalance: {at:%Y-%m-%d %H:%M:%S}, {ago} ago. Reason: {last.reason}")
    titles = ("TOPIC", "PARTITION", "CURRENT OFFSET", "END OFFSET", "LAG", "BEHIND", "CLIENT ID", "HOST")
    return [*head, *(["", *table(titles, rows)] if rows else [])]


def _state(group: GroupProgress, paint: Paint) -> str:
    state = group.listing.state
    colour = {GroupState.STABLE: Colour.GREEN, GroupState.EMPTY: Colour.FAINT}.get(state, Colour.YELLOW)
    return paint(state.value, colour)


def as_json(state: Groups) -> Any:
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
                "topic": name.topic,
                "partition": name.partition,
                "committed": each.committed,
                "end": each.end,
                "lag": each.lag,
                "behindMs": each.behind_ms,
                "members": [reader.member_id for reader in each.readers],
            }
            for name, each in group.partitions.items()
        ],
    }


def _shown(number: int | None) -> str:
    return "?" if number is None else str(number)
