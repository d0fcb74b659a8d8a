"""Implements `kafka-share-groups --describe`."""

import sys
from collections.abc import Sequence

from ottla.cli.group_tools.listing import chosen_groups
from ottla.cli.java.exceptions import execution_failure
from ottla.cli.java.joptsimple import Options
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState, GroupType
from ottla.client.core.admin.share_groups import (
    DescribedShareGroup,
    describe_share_group,
    fetch_share_offsets,
)
from ottla.client.core.call import Coordinator
from ottla.client.core.consumer.protocol import by_topic
from ottla.client.core.coordinators import find_coordinator
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition

_MISSING = "-"
Table = list[list[str]]


async def describe_groups(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    """Describe the chosen groups. If any group can't be described, nothing is printed."""
    ids = sorted(set(await chosen_groups(cluster, GroupType.SHARE, options, timeout_ms)))
    try:
        groups = [await cluster.call(describe_share_group(id_), timeout_ms) for id_ in ids]
    except (ApiError, CallTimedOut) as error:
        raise execution_failure(error) from error

    verbose = options.has("verbose")
    for group in groups:
        if options.has("members"):
            _print_state_note(group)
            if group.members:
                _print(_members(group, verbose=verbose), [15, 15, 15, 15, 12, 13])
        elif options.has("state"):
            _print_state_note(group)
            widths = [15, 25, 15, 12, 17] if verbose else [15, 25, 15]
            _print(await _state(cluster, group, verbose=verbose), widths)
        elif len(offsets := await _offsets(cluster, group.id, timeout_ms, verbose=verbose)) == 1:
            sys.stdout.write(f"\nShare group '{group.id}' has no offset information.\n")
        else:
            _print(offsets, [15, 15, 10, 13, 13])


def _print_state_note(group: DescribedShareGroup) -> None:
    if group.state is GroupState.DEAD:
        sys.stdout.write(f"\nError: Share group '{group.id}' does not exist.\n")
    elif group.state is GroupState.EMPTY:
        sys.stderr.write(f"\nShare group '{group.id}' has no active members.\n")


def _print(table: Table, least_widths: Sequence[int]) -> None:
    """Print a table, padding every column except the last."""
    padded = range(len(table[0]) - 1)
    widths = [max(least_widths[column], *(len(row[column]) for row in table)) for column in padded]
    for row in table:
        cells = [f"{cell:{width}}" for cell, width in zip(row[:-1], widths, strict=True)]
        sys.stdout.write("\n" + " ".join([*cells, row[-1]]))
    sys.stdout.write("\n")


async def _offsets(cluster: Cluster, group: str, timeout_ms: int, *, verbose: bool) -> Table:
    table = [["GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG"]]
    for topic_partition, found in sorted(
        (await cluster.call(fetch_share_offsets(group), timeout_ms)).items()
    ):
        numbers = (None,) * 3 if found is None else (found.leader_epoch, found.start_offset, found.lag)
        shown = [_MISSING if number is None else str(number) for number in numbers]
        table.append([group, topic_partition.topic, str(topic_partition.partition), *shown])
    return table if verbose else [[*row[:3], *row[4:]] for row in table]


async def _state(cluster: Cluster, group: DescribedShareGroup, *, verbose: bool) -> Table:
    node = await cluster.call(find_coordinator(Coordinator(group.id)))
    coordinator = f"{node.host}:{node.port}  ({node.id})"
    table = [["GROUP", "COORDINATOR (ID)", "STATE"], [group.id, coordinator, group.state.value]]
    if verbose:
        table[0] += ["GROUP-EPOCH", "ASSIGNMENT-EPOCH"]
        table[1] += [str(group.epoch), str(group.target_epoch)]
    table[0].append("#MEMBERS")
    table[1].append(str(len(group.members)))
    return table


def _members(group: DescribedShareGroup, *, verbose: bool) -> Table:
    table = [["GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT"]]
    for member in sorted(group.members):
        size = str(len(member.assignment))
        assignment = _assignment(member.assignment)
        table.append(
            [group.id, member.id, member.host, member.client_id, size, str(member.epoch), assignment]
        )
    return table if verbose else [[*row[:5], row[6]] for row in table]


def _assignment(partitions: Sequence[TopicPartition]) -> str:
    """Format partitions as `t1:0,1;t2:0`."""
    topics = by_topic(sorted(partitions))
    return ";".join(f"{topic}:{','.join(map(str, indexes))}" for topic, indexes in topics.items())
