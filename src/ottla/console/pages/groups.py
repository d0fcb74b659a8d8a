"""The group list, and the pages that show a group's lag, members and explanations."""

from functools import partial
from http import HTTPStatus
from typing import Final, NamedTuple

from ottla.client.core.admin.groups import GroupState, GroupType, delete_group
from ottla.console.pages.explanations import answers
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, Page
from ottla.console.watching.watcher import StillLoading
from ottla.overview.explanations.questions import Watched, explain_missing_group, explain_watched_group
from ottla.overview.explanations.rebalances import is_rebalancing
from ottla.overview.group_coordinator import Member
from ottla.overview.groups import GroupProgress
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode, GroupNotEmpty
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_KINDS: Final = {
    GroupType.CLASSIC: Text("Classic"),
    GroupType.CONSUMER: Text("Consumer"),
    GroupType.SHARE: Text("Share"),
    GroupType.STREAMS: Text("Streams"),
}
_TONES: Final = ("bad", "warn", "good", "")


class GroupRow(NamedTuple):
    """A row in the group list, with the label and colour to display for the group's state."""

    name: str
    group: GroupProgress
    kind: str
    state: str
    tone: str


async def list_groups(request: ConsoleRequest) -> Response:
    snapshot = await request.watcher.snapshot()
    kind = request.query.get("kind")
    groups = [group for group in snapshot.groups.values() if kind in (None, "", group.listing.type.value)]

    rows = listing(
        request.query,
        map(partial(_row, request), groups),
        lambda row: " ".join((row.name, *row.group.topics)),
        name=lambda row: row.name,
        kind=lambda row: row.kind,
        state=lambda row: _TONES.index(row.tone),
        members=lambda row: len(row.group.member_details),
        lag=lambda row: row.group.lag,
        behind=lambda row: row.group.behind_ms,
    )
    return request.render("groups.html", listing=rows, kinds=_KINDS, gap=snapshot.groups_gap)


async def show_group(request: ConsoleRequest) -> Response:
    name = request.parts["group"]
    try:
        row = await find_group(request)
    except StillLoading:
        raise
    except HttpError:
        explanation = None if request.watcher.error else await explain_missing_group(request.cluster, name)
        if explanation is None:
            raise
        return request.render("group_unavailable.html", name=name, explanation=explanation)

    partitions = listing(
        request.query,
        row.group.partitions.items(),
        str,
        partition=lambda entry: entry[0],
        lag=lambda entry: entry[1].lag,
        behind=lambda entry: entry[1].behind_ms,
        consumer=lambda entry: [reader.client_id for reader in entry[1].readers],
    )

    state, movements = request.watcher.groups.watched
    watched = Watched(state._replace(groups=[row.group], is_one=True), movements)
    explained = await answers(request, partial(explain_watched_group, request.cluster, watched))
    return request.render(
        "group.html", row=row, listing=partitions, history=request.watcher.history, answers=explained
    )


async def show_members(request: ConsoleRequest) -> Response:
    row = await find_group(request)
    members = listing(
        request.query,
        [
            (member, _lag_of(row.group, member))
            for member in sorted(row.group.member_details, key=lambda member: member.name)
        ],
        lambda entry: " ".join((*entry[0][:3], *map(str, entry[0].assignment))),
        client=lambda entry: entry[0].client_id,
        host=lambda entry: entry[0].host,
        partitions=lambda entry: len(entry[0].assignment),
        lag=lambda entry: entry[1],
    )
    return request.render("group_members.html", row=row, listing=members)


async def delete(request: ConsoleRequest) -> Response:
    name = request.parts["group"]
    if request.form["name"] != name:
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("To confirm, type {name}.", name=name))

    await request.audit("group.delete", group=name)
    try:
        await request.cluster.call(delete_group(name))
    except GroupNotEmpty:
        raise ApiError(ErrorCode.NON_EMPTY_GROUP, Text("The group has members. Stop them first.")) from None

    await request.watcher.refresh()
    return request.redirect(request.url("groups"), Text("The group {name} was deleted.", name=name))


async def find_group(request: ConsoleRequest) -> GroupRow:
    """Return the group named in the URL. Raises HttpError."""
    snapshot = await request.watcher.snapshot()
    name = request.parts["group"]
    if name not in snapshot.groups and not request.watcher.error and not snapshot.groups_gap:
        await request.watcher.refresh()
        snapshot = request.watcher.latest or snapshot

    if name not in snapshot.groups:
        text = Text("There is no group {name}, or you don't have permission to see it.", name=name)
        if snapshot.groups_gap:
            text = Text("The group {name} was not found. {gap}", name=name, gap=snapshot.groups_gap)
        raise HttpError(HTTPStatus.NOT_FOUND, text)
    return _row(request, snapshot.groups[name])


def _lag_of(group: GroupProgress, member: Member) -> int | None:
    lags = [lag for name in member.assignment if (lag := group.partitions[name].lag) is not None]
    return sum(lags) if lags else None


def _row(request: ConsoleRequest, group: GroupProgress) -> GroupRow:
    listed = group.listing
    kind = _KINDS.get(listed.type, _KINDS[GroupType.CLASSIC])
    is_other = group.members is None and group.error is None
    return GroupRow(
        listed.id, group, listed.protocol_type.capitalize() if is_other else kind, *_state(request, group)
    )


def _state(request: ConsoleRequest, group: GroupProgress) -> tuple[str, str]:
    state = group.listing.state
    if group.waits:
        return (Text("Stalled"), "bad") if group.is_stalled else (Text("A message is waiting"), "warn")
    if group.error is not None:
        return Text("Unknown"), "warn"
    if any(member.has_stopped for member in group.member_details):
        return Text("Member stopped"), "warn"
    if is_rebalancing(group):
        return Text("Rebalancing"), "warn"

    if state is GroupState.NOT_READY:
        return Text("Not ready"), "bad"
    if state is not GroupState.STABLE:
        return Text("No members"), ""

    if offline := sum(
        progress.end is None and bool(progress.readers) for progress in group.partitions.values()
    ):
        return Text("{n} offline", n=offline), "bad"
    if request.watcher.groups.is_stuck(group):
        return Text("Not advancing"), "bad"
    if group.unowned:
        return Text("{n} without an owner", n=group.unowned), "warn"
    return Text("Stable"), "good"


PAGES: Final = [
    Page("GET", "/groups", list_groups),
    Page("GET", "/groups/{group}", show_group),
    Page("GET", "/groups/{group}/members", show_members),
    Page("POST", "/groups/{group}/delete", delete),
]
