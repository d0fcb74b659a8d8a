"""Implements `kafka-share-groups --delete` and `--delete-offsets`."""

import sys

from ottla.cli.group_tools.deletion import delete_and_report
from ottla.cli.group_tools.listing import chosen_groups, groups_of_type
from ottla.cli.java.exceptions import JavaException, format_throwable, message_of
from ottla.cli.java.joptsimple import Options
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState, GroupType
from ottla.client.core.admin.share_groups import delete_share_offsets
from ottla.protocol.errors import ApiError, ErrorCode

_KNOWN_ERRORS = frozenset(
    {
        ErrorCode.INVALID_GROUP_ID,
        ErrorCode.GROUP_ID_NOT_FOUND,
        ErrorCode.GROUP_AUTHORIZATION_FAILED,
        ErrorCode.NON_EMPTY_GROUP,
    }
)
_ERRORS = "org.apache.kafka.common.errors"


async def delete_groups(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    listed = await groups_of_type(cluster, GroupType.SHARE, timeout_ms)
    states = {group.id: group.state for group in listed}
    groups = await chosen_groups(cluster, GroupType.SHARE, options, timeout_ms)
    refusals = {group: _deletion_error(group, states.get(group)) for group in groups}
    refused = {group: refusal for group, refusal in refusals.items() if refusal is not None}
    await delete_and_report(cluster, "share", groups, refused, timeout_ms)


def _deletion_error(group: str, state: GroupState | None) -> JavaException | None:
    """Return an error that explains why the group can't be deleted, or None if it can be."""
    if state is None:
        return JavaException(f"Group '{group}' is not a share group.", f"{_ERRORS}.GroupIdNotFoundException")
    if state is GroupState.DEAD:
        return JavaException(f"Share group '{group}' group state is DEAD.", "java.lang.IllegalStateException")
    if state is not GroupState.EMPTY:
        return JavaException(f"Share group '{group}' is not EMPTY.", f"{_ERRORS}.GroupNotEmptyException")
    return None


async def delete_offsets(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    topics = sorted(set(options.texts("topic")))
    try:
        errors = await cluster.call(delete_share_offsets(options.text("group") or "", topics), timeout_ms)
    except (ApiError, CallTimedOut) as error:
        is_known = isinstance(error, ApiError) and error.code in _KNOWN_ERRORS
        text = message_of(error) if is_known else f"Encounter some unknown error: {format_throwable(error)}"
        sys.stdout.write(f"\nError: {text}\n")
        statuses = dict.fromkeys(topics, f"Error: {message_of(error)}")
    else:
        statuses = {
            topic: "Successful" if error is None else f"Error: {message_of(error)}"
            for topic, error in errors.items()
        }

    width = max(15, *map(len, statuses))
    for topic, status in [("TOPIC", "STATUS"), *sorted(statuses.items())]:
        sys.stdout.write(f"\n{topic:{width}} {status}")
    sys.stdout.write("\n")
