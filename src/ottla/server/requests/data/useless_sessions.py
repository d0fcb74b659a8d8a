"""Detects fetch sessions that aren't worth keeping.

A session retains every partition that its client lists, and each request retries all the partitions that had
an error. Without a limit, any client could exhaust a broker's memory and time by making up partitions.
"""

from typing import Final

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.topics import NAME_LENGTH_MAX
from ottla.protocol.uuid import ZERO
from ottla.server.core.replication.fetch_sessions import FetchSession
from ottla.server.requests.context import RequestContext

_UNREADABLE_MAX: Final = 50
"""The maximum number of unknown or unauthorized partitions in a consumer's session."""


def has_too_many_unreadable(session: FetchSession, context: RequestContext) -> bool:
    """Return whether the session has too many partitions that its consumer can't read."""
    topics = context.image.topics
    authorizer = context.authorizer
    unreadable = 0
    for name, topic_id, index in session.due:  # a partition with an error is always due
        if len(name) > NAME_LENGTH_MAX:
            return True
        topic = topics.by_name(name) if topic_id == ZERO else topics.by_id(topic_id)
        if topic is None or index not in topic.partitions:
            unreadable += 1
        elif authorizer is not None:
            resource = Resource(ResourceType.TOPIC, topic.name)
            unreadable += not authorizer.authorize(context.session, Operation.READ, resource)
    return unreadable > _UNREADABLE_MAX
