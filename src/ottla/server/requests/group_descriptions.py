"""Code shared by ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe.

Each API has its own `DescribedGroup` class for response entries, but they all have the same error fields.
"""

from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import authorized_operations, permitted_topics
from ottla.server.requests.steps import Steps, map_in_steps

Entry = TypeVar("Entry", bound=Any)


def describe_each(
    group_ids: Sequence[str],
    context: RequestContext,
    *,
    is_supported: bool,
    command: Callable[[str], Any],
    entry_class: Callable[..., Entry],
    describe: Callable[[str, Any], Entry],
) -> Steps[Deferred[list[Entry]]]:
    """Run `command` for each group, and return the entries that `describe` builds, or error entries."""

    def read(group_id: str) -> Deferred[Entry]:
        def translate(result: object) -> Entry:
            if isinstance(result, CommandRefused):
                return entry_class(group_id=group_id, error_code=result.error, error_message=result.message)
            return describe(group_id, result)

        if not is_supported:
            return settled_deferred(entry_class(group_id=group_id, error_code=ErrorCode.UNSUPPORTED_VERSION))
        if not context.authorize_group(Operation.DESCRIBE, group_id):
            return settled_deferred(
                entry_class(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)
            )
        if not group_id:
            return settled_deferred(entry_class(error_code=ErrorCode.INVALID_GROUP_ID))

        return context.broker.groups.read(group_id, command(group_id)).then(translate)

    entries = yield from map_in_steps(read, group_ids)
    return gather_deferreds(entries)


def with_permissions(
    entry: Entry, topics: set[str], context: RequestContext, *, include_operations: bool
) -> Entry:
    """Add the client's authorized operations to a group's entry, if they were requested.

    Return an error entry instead if the client isn't allowed to describe all of `topics`.
    """
    if include_operations:
        entry.authorized_operations = authorized_operations(
            Resource(ResourceType.GROUP, entry.group_id), context
        )

    if permitted_topics(Operation.DESCRIBE, topics, context) == topics:
        return entry
    entry_class: Callable[..., Entry] = type(entry)
    return entry_class(
        group_id=entry.group_id,
        error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        error_message="The group has described topic(s) that the client is not authorized to describe.",
    )
