"""Implements `kafka-streams-groups --describe`."""

import sys
from collections.abc import Sequence

from ottla.cli.group_tools.command import print_error
from ottla.cli.group_tools.listing import chosen_groups
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.streams_groups.topology_text import format_topology
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.groups import GroupState, GroupType
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.streams_groups import (
    DescribedStreamsGroup,
    MemberTasks,
    StreamsMember,
    describe_streams_group,
)
from ottla.client.core.call import Coordinator
from ottla.client.core.coordinators import find_coordinator
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topology_description import DescriptionStatus

_MISSING = "-"
_ROLES = ("ACTIVE", "STANDBY", "WARMUP")
Table = list[list[str]]


async def describe_groups(cluster: Cluster, options: Options, timeout_ms: int) -> int:
    """Describe the chosen groups, and return the exit code."""
    verbose = options.has("verbose")
    exit_code = 0
    for id_ in await chosen_groups(cluster, GroupType.STREAMS, options, timeout_ms):
        with_topology = options.has("topology")
        group = await cluster.call(describe_streams_group(id_, with_description=with_topology), timeout_ms)
        if with_topology:
            exit_code |= _print_topology(group)
        elif options.has("state"):
            _print_state_note(group)
            widths = [15, 25, 15, 25, 15, 25] if verbose else [15, 25, 15, 25]
            _print(await _state(cluster, group, verbose=verbose), widths)
        elif group.state is not GroupState.DEAD and group.members:
            if options.has("members"):
                _print(_members(group, verbose=verbose), _member_widths(verbose=verbose))
            else:
                widths = [15, 15, 10, 15, 15, 15, 15] if verbose else [15, 15, 10]
                _print(await _offsets(cluster, group, timeout_ms, verbose=verbose), widths)
    return exit_code


def _print_topology(group: DescribedStreamsGroup) -> int:
    """Print the application's topology, or the reason that it is unavailable. Return the exit code."""
    if group.description is not None:
        sys.stdout.write(format_topology(group.description) + "\n")
        return 0

    if group.description_status is DescriptionStatus.ERROR:
        print_error(
            f"The broker failed to fetch the topology description for streams group '{group.id}'. See the "
            "broker logs for details."
        )
    else:
        print_error(f"No topology description is stored for streams group '{group.id}'.")
    return 1


def _print_state_note(group: DescribedStreamsGroup) -> None:
    if group.state is GroupState.DEAD:
        print_error(f"Streams group '{group.id}' does not exist.")
    elif group.state is GroupState.EMPTY:
        print_error(f"Streams group '{group.id}' has no active members.")


def _print(table: Table, widths: Sequence[int]) -> None:
    """Print a table, using `widths` as minimum column widths. Any remaining columns aren't padded."""
    columns = len(table[0])
    minimums = widths[:columns]
    widest = [max(width, *(len(row[index]) for row in table)) for index, width in enumerate(minimums)]
    for row in table:
        cells = [f"{cell:{width}}" for cell, width in zip(row, widest, strict=False)]
        sys.stdout.write(" ".join([*cells, *row[len(cells) :]]) + "\n")


async def _state(cluster: Cluster, group: DescribedStreamsGroup, *, verbose: bool) -> Table:
    node = await cluster.call(find_coordinator(Coordinator(group.id)))
    coordinator = f"{node.host}:{node.port} ({node.id})"
    table = [
        ["GROUP", "COORDINATOR (ID)", "ASSIGNOR", "STATE"],
        [group.id, coordinator, group.assignor, group.state.value],
    ]
    if verbose:
        table[0] += ["GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"]
        table[1] += [str(group.epoch), str(group.target_epoch)]
    table[0].append("#MEMBERS")
    table[1].append(str(len(group.members)))
    return table


def _member_widths(*, verbose: bool) -> list[int]:
    return [15, 25, 14, 15, 15, 15, 15, 15] if verbose else [15, 15, 15, 15]


def _members(group: DescribedStreamsGroup, *, verbose: bool) -> Table:
    if not verbose:
        rows = [
            [group.id, member.id, member.process_id, member.client_id, _tasks(member)]
            for member in group.members
        ]
        return [["GROUP", "MEMBER", "PROCESS", "CLIENT-ID", "ASSIGNMENTS"], *rows]

    titles = ["GROUP", "TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH", "MEMBER", "MEMBER-PROTOCOL"]
    titles += ["MEMBER-EPOCH", "PROCESS", "CLIENT-ID", "ASSIGNMENTS"]
    return [
        titles,
        *(
            [
                group.id,
                str(group.target_epoch),
                str(group.topology_epoch),
                member.id,
                "classic" if member.is_classic else "streams",
                str(member.epoch),
                member.process_id,
                member.client_id,
                _tasks(member) + _by_role(member.target, "TARGET-"),
            ]
            for member in group.members
        ),
    ]


def _tasks(member: StreamsMember) -> str:
    return _by_role(member.tasks, "")


def _by_role(tasks: MemberTasks, prefix: str) -> str:
    """Format a member's tasks by role, such as `ACTIVE: 0:[1,2]; `."""
    text = ""
    for role, of_role in zip(_ROLES, tasks, strict=True):
        if of_role:
            text += f"{prefix}{role}: "
            text += "".join(
                f"{subtopology}:[{','.join(map(str, numbers))}]; " for subtopology, numbers in of_role.items()
            )
    return text


async def _offsets(
    cluster: Cluster, group: DescribedStreamsGroup, timeout_ms: int, *, verbose: bool
) -> Table:
    sources = {
        subtopology.id: [*subtopology.source_topics, *subtopology.repartition_topics]
        for subtopology in group.subtopologies
    }
    assigned = {
        TopicPartition(topic, number)
        for member in group.members
        for subtopology, numbers in member.tasks.active.items()
        for topic in sources.get(subtopology, ())
        for number in numbers
    }

    starts, ends = [
        (await find_offsets(cluster, dict.fromkeys(assigned, timestamp), timeout_ms=timeout_ms)).complete()
        for timestamp in (EARLIEST, LATEST)
    ]
    committed = await cluster.call(fetch_offsets(group.id, None), timeout_ms)

    table = [["GROUP", "TOPIC", "PARTITION", "OFFSET-LAG"]]
    if verbose:
        table = [[*table[0][:3], "CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET", "OFFSET-LAG"]]
    for topic_partition in sorted(assigned):
        current = committed.get(topic_partition)
        end = ends[topic_partition].offset
        lag = str(end - (starts[topic_partition].offset if current is None else current.offset))
        row = [group.id, topic_partition.topic, str(topic_partition.partition)]
        if verbose:
            offset, epoch = (-1, -1) if current is None else (current.offset, current.leader_epoch)
            row += [_MISSING if number < 0 else str(number) for number in (offset, epoch)] + [str(end)]
        table.append([*row, lag])
    return table
