"""Ensures that no instance of the application is still running."""

import sys

from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.joptsimple import Options
from ottla.client.administering.groups import fetch_group_description
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import remove_members
from ottla.protocol.errors import ApiError, ErrorCode

_TIMEOUT_MS = 10_000


async def require_no_members(cluster: Cluster, options: Options) -> None:
    """Raise JavaException if the group has members. With `--force`, remove them instead."""
    group = options.text("application-id") or ""
    try:
        members = (await fetch_group_description(cluster, group, _TIMEOUT_MS)).members
    except ApiError as error:
        if error.code is not ErrorCode.GROUP_ID_NOT_FOUND:
            raise
        return

    if not members:
        return
    if not options.has("force"):
        names = ", ".join(
            f"(memberId={member.id}, clientId={member.client_id}, host={member.host})" for member in members
        )
        raise JavaException(
            f"Consumer group '{group}' is still active and has following members: [{names}]. Make sure to "
            "stop all running application instances before running the reset tool. You can use option "
            "'--force' to remove active members from the group.",
            "java.lang.IllegalStateException",
        )

    sys.stdout.write(f"Force deleting all active members in the group: {group}\n")
    await cluster.call(remove_members(group, members))
