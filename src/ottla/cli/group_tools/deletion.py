"""Deletes groups, and prints the outcome the way Apache Kafka's group tools do."""

import sys
from collections.abc import Iterable, Mapping

from ottla.cli.group_tools.command import print_error
from ottla.cli.java.exceptions import format_throwable
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import delete_group
from ottla.java.hash_order import hash_order
from ottla.protocol.errors import ApiError


async def delete_and_report(
    cluster: Cluster, kind: str, groups: Iterable[str], refused: Mapping[str, Exception], timeout_ms: int
) -> list[str]:
    """Delete groups, print the outcome, and return the groups that were deleted.

    `kind` names the type of group in the output. `refused` maps the groups that are already known to be
    undeletable to their errors.
    """
    deleted = list[str]()
    failed = dict(refused)
    for group in dict.fromkeys(groups):
        if group in refused:
            continue
        try:
            await cluster.call(delete_group(group), timeout_ms)
        except (ApiError, CallTimedOut) as error:
            failed[group] = error
        else:
            deleted.append(group)

    if not failed:
        sys.stdout.write(f"Deletion of requested {kind} groups ({quoted(deleted)}) was successful.\n")
        return deleted

    print_error(f"Deletion of some {kind} groups failed:")
    for group in hash_order(failed):
        sys.stdout.write(
            f"* Group '{group}' could not be deleted due to: {format_throwable(failed[group])}\n"
        )
    if deleted:
        end = "." if kind == "streams" else ""
        sys.stdout.write(f"\nThese {kind} groups were deleted successfully: {quoted(deleted)}{end}\n")
    return deleted


def quoted(groups: Iterable[str]) -> str:
    """Join the quoted names, in the order that a Java hash map would iterate over them."""
    return ", ".join(f"'{group}'" for group in hash_order(groups))
