"""Implements `kafka-streams-groups --delete`."""

import sys

from ottla.cli.group_tools.deletion import delete_and_report, quoted
from ottla.cli.group_tools.listing import chosen_groups, groups_of_type
from ottla.cli.java.exceptions import IllegalArgument, JavaException, format_throwable
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.streams_groups.internal_topics import internal_topics
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState, GroupType
from ottla.client.core.admin.topics import delete_topics
from ottla.protocol.errors import ApiError


async def delete_groups(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    listed = await groups_of_type(cluster, GroupType.STREAMS, timeout_ms)
    states = {group.id: group.state for group in listed}

    refused = dict[str, Exception]()
    topics = dict[str, list[str]]()
    groups = await chosen_groups(cluster, GroupType.STREAMS, options, timeout_ms)
    for group in groups:
        refusal = _deletion_error(group, states.get(group))
        if refusal is not None:
            refused[group] = refusal
        elif options.has("delete-all-internal-topics"):
            try:
                topics[group] = await internal_topics(cluster, group, timeout_ms)
            except (ApiError, CallTimedOut) as error:
                refused[group] = error

    deleted = await delete_and_report(cluster, "streams", groups, refused, timeout_ms)
    with_topics = {group: topics[group] for group in deleted if topics.get(group)}
    if with_topics:
        await _delete_topics(cluster, with_topics, timeout_ms)


def _deletion_error(group: str, state: GroupState | None) -> JavaException | None:
    """Return an error that explains why the group can't be deleted, or None if it can be."""
    if state is None:
        return IllegalArgument(f"Group '{group}' does not exist or is not a streams group.")
    if state is GroupState.EMPTY:
        return None
    thrown = "org.apache.kafka.common.errors.GroupNotEmptyException"
    return JavaException(f"Streams group '{group}' is not EMPTY.", thrown)


async def _delete_topics(cluster: Cluster, topics: dict[str, list[str]], timeout_ms: int) -> None:
    failed = {}
    for group, names in topics.items():
        try:
            await cluster.call(delete_topics(names), timeout_ms)
        except (ApiError, CallTimedOut) as error:
            failed[group] = format_throwable(error)

    if not failed:
        sys.stdout.write(
            f"Deletion of associated internal topics of the streams groups ({quoted(topics)}) was "
            "successful.\n"
        )
        return

    sys.stdout.write("Deletion of some associated internal topics failed:\n")
    for group, reason in failed.items():
        sys.stdout.write(
            f"* Internal topics of the streams group '{group}' could not be deleted due to: {reason}\n"
        )
