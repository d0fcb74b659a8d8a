"""Formats the table of a group's members and their assigned partitions."""

from collections.abc import Callable, Iterable

from ottla.client.core.admin.groups import DescribedGroup, DescribedMember
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.ids import TopicPartition

_MISSING = "-"
_Column = tuple[str, int, Callable[[DescribedMember], str]]
"""A column's title, its minimum width, and the function that formats a member's cell."""


def format_members_report(group: DescribedGroup, *, verbose: bool, widen: bool) -> str:
    """Format the table, even if it has no rows. With `widen`, columns grow to fit their contents."""
    members = group.members if widen else ()
    static = any(member.instance_id for member in members)
    kinds = {member.upgraded for member in members}
    migrating = True in kinds and False in kinds
    columns = _columns(group, static=static, verbose=verbose, migrating=migrating)

    widths = [max([minimum, *(len(cell(member)) for member in members)]) for _, minimum, cell in columns]
    rows = [[title for title, _, _ in columns]]
    rows += [[cell(member) for _, _, cell in columns] for member in group.members]
    if verbose and migrating:
        widths[-1] = 0

    lines = [" ".join(f"{cell:{width}}" for cell, width in zip(row, widths, strict=True)) for row in rows]
    end = "" if verbose else " "
    return "\n" + "".join(f"{line}{end}\n" for line in lines)


def _columns(group: DescribedGroup, *, static: bool, verbose: bool, migrating: bool) -> list[_Column]:
    columns: list[_Column] = [
        ("GROUP", 15, lambda member: group.id),
        ("CONSUMER-ID", 15, lambda member: member.id),
        ("GROUP-INSTANCE-ID", 17, lambda member: member.instance_id or ""),
        ("HOST", 15, lambda member: member.host),
        ("CLIENT-ID", 15, lambda member: member.client_id),
        ("#PARTITIONS", 15, lambda member: str(len(set(member.assignment)))),
    ]
    if not static:
        del columns[2]

    if verbose:
        columns += [
            ("CURRENT-EPOCH", 15, lambda member: _or_dash(member.epoch)),
            ("CURRENT-ASSIGNMENT", 20, lambda member: _assignment(member.assignment)),
            ("TARGET-EPOCH", 15, lambda member: _or_dash(group.target_epoch)),
            ("TARGET-ASSIGNMENT", 20, lambda member: _assignment(member.target or ())),
        ]
        if migrating:
            columns.append(("UPGRADED", 0, lambda member: _flag(member.upgraded)))
    return columns


def _assignment(partitions: Iterable[TopicPartition]) -> str:
    """Format partitions as `t1:0,1;t2:0`."""
    topics = by_topic(sorted(set(partitions)))
    parts = [f"{topic}:{','.join(str(index) for index in indexes)}" for topic, indexes in topics.items()]
    return ";".join(sorted(parts)) or _MISSING


def _or_dash(value: int | None) -> str:
    return _MISSING if value is None else str(value)


def _flag(value: bool | None) -> str:
    return _MISSING if value is None else str(value).lower()
