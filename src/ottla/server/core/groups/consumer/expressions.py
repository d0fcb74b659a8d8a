"""Resolves consumers' regex subscriptions to topic names (`SubscribedTopicRegex`).

Each heartbeat resolves at most one expression, in bounded time. A large number of expressions, or a single
pathological one, therefore can't delay other clients for long.
"""

from typing import Final

from ottla.protocol.authorization import Operation, PermissionCheck, Resource, ResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.consumer.members import Editor, increment_epoch
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.state import TopicNames
from ottla.server.core.groups.types.consumer import ResolvedExpression
from ottla.server.core.groups.types.consumer_records import expression_record
from ottla.server.core.regular_expressions import compile_expression

_REFRESH_MIN_MS: Final = 10_000
"""The minimum interval between lookups of the same expression.

Without this limit, creating many topics in a row would cause a lookup for each topic.
"""


def refresh(editor: Editor, expression: str, authorize: PermissionCheck) -> bool:
    """Resolve a regular expression if its matches are missing or stale.

    Return whether the matching topics have changed.
    """
    context = editor.context
    previous = editor.group.expressions.get(expression)
    if previous is not None and not _is_outdated(context, previous):
        return False

    topics = _matching_topics(context, expression, authorize)
    version = context.image.provenance.offset
    now_ms = context.now.wall_ms
    editor.write(expression_record(editor.id, expression, ResolvedExpression(topics, version, now_ms)))

    if topics == (frozenset() if previous is None else previous.topics):
        return False
    increment_epoch(editor)
    return True


def _is_outdated(context: GroupsContext, resolved: ResolvedExpression) -> bool:
    """Return whether the matches may be stale, because topics were created or ACLs may have changed."""
    names = context.soft.topic_names
    ids = context.image.topics.ids
    if names is None or names.ids is not ids:
        names = TopicNames(ids, context.image.provenance.offset)
        context.soft = context.soft._replace(topic_names=names)

    age_ms = context.now.wall_ms - resolved.resolved_at_ms
    if age_ms <= _REFRESH_MIN_MS:
        return False
    return resolved.version < names.offset or age_ms > context.config.group_consumer_regex_refresh_interval_ms


def _matching_topics(context: GroupsContext, expression: str, authorize: PermissionCheck) -> frozenset[str]:
    """Return the topics that fully match the expression and that the client may describe."""
    try:
        pattern = compile_expression(expression)
    except ValueError as error:
        raise ApiError(
            ErrorCode.INVALID_REGULAR_EXPRESSION,
            f"SubscribedTopicRegex `{expression}` is not a valid regular expression: {error}.",
        ) from error

    matching = [name for name, _ in context.image.topics.ids.sorted_items() if pattern.fullmatch(name)]
    return frozenset(
        [name for name in matching if authorize(Operation.DESCRIBE, Resource(ResourceType.TOPIC, name))]
    )
