"""Pages for resetting a group's offsets. The reset applies exactly the plan that the preview showed."""

import re
from http import HTTPStatus
from typing import Final

from ottla.console.pages.groups import GroupRow, find_group
from ottla.console.pages.topic_identity import check_identity, identity
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.findings import NotFound
from ottla.overview.groups import fetch_groups
from ottla.overview.offset_resets import Move, Plan, ResetTarget, apply_reset, input_topics, plan_reset
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_MOVE: Final = re.compile(r"([\w.-]{1,249}):(\d{1,9}):(\d{0,18}):(\d{1,18})", re.ASCII)
"""Matches `topic:partition:old:new`, where the old offset may be empty."""
_SHIFT: Final = re.compile(r"[+-]?\d{1,18}", re.ASCII)


async def preview(request: ConsoleRequest) -> Response:
    row = await find_group(request)
    if "to" in request.query and not request.watcher.error:
        # Refetch the group, because its members may have committed and stopped since the last poll.
        row = row._replace(group=(await fetch_groups(request.cluster, row.name)).groups[0])
    topics = row.group.topics if request.watcher.error else await input_topics(request.cluster, row.group)

    plan = None
    refusal = None
    if "to" in request.query and not request.watcher.error:
        try:
            plan = await _plan(request, row)
        except (HttpError, NotFound) as error:
            refusal = error.args[0]

    moves = plan.moves if plan else []
    return request.render(
        "group_offsets.html",
        row=row,
        topics=topics,
        refusal=refusal,
        plan=plan,
        listing=listing(request.query, moves, str),
        encoded=" ".join(map(_encode, moves)),
        identity=identity(request, {move.partition.topic for move in moves}),
    )


async def reset(request: ConsoleRequest) -> Response:
    name = request.parts["group"]
    moves = _decode(request.form["plan"])
    offsets = {str(move.partition): [move.before, move.after] for move in moves}
    await request.audit("group.reset", group=name, offsets=offsets)

    await check_identity(request, {move.partition.topic for move in moves})
    await apply_reset(request.cluster, name, moves)
    request.watcher.groups.forget(name)
    await request.watcher.refresh()

    notice = Text(
        "The offset of {n} partition was reset.|The offsets of {n} partitions were reset.", n=len(moves)
    )
    return request.redirect(request.url("groups", name), notice)


async def _plan(request: ConsoleRequest, row: GroupRow) -> Plan:
    number = request.int_parameter("partition", -1)
    brokers = request.watcher.groups.watched.state.brokers
    return await plan_reset(
        request.cluster,
        brokers,
        row.group,
        target=_target(request),
        topic=request.query.get("topic") or None,
        partition=None if number < 0 else number,
    )


def _target(request: ConsoleRequest) -> ResetTarget:
    match request.query["to"]:
        case "earliest":
            return ResetTarget("earliest")
        case "latest":
            return ResetTarget("latest")
        case "offset":
            return ResetTarget("offset", request.int_parameter("offset"))
        case "shift" if _SHIFT.fullmatch(request.query.get("shift", "")):
            return ResetTarget("shift", int(request.query["shift"]))
        case "time":
            if (time_ms := request.time_ms("time")) is None:
                raise HttpError(HTTPStatus.BAD_REQUEST, Text("Enter a date and a time."))
            return ResetTarget("time", time_ms)
    raise HttpError(HTTPStatus.BAD_REQUEST, Text("{name} must be a whole number.", name="shift"))


def _encode(move: Move) -> str:
    (topic, partition), before, after = move
    return f"{topic}:{partition}:{'' if before is None else before}:{after}"


def _decode(text: str) -> list[Move]:
    moves = []
    for word in text.split() or [""]:
        if (match := _MOVE.fullmatch(word)) is None:
            raise HttpError(HTTPStatus.BAD_REQUEST, Text("The plan is invalid. Preview the change again."))
        topic, partition, before, after = match.groups()
        moves.append(Move(TopicPartition(topic, int(partition)), int(before) if before else None, int(after)))
    return moves


PAGES: Final = [
    Page("GET", "/groups/{group}/offsets", preview),
    Page("POST", "/groups/{group}/offsets", reset),
]
