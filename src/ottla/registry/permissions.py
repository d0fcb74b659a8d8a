"""Authorizes access to subjects, by applying each topic's ACLs to its subjects."""

import re
from collections.abc import Iterable
from typing import Final

from ottla.protocol.authorization import Operation
from ottla.web.users import User

_OF_TOPIC: Final = re.compile(r"([\w.-]{1,249})-(?!.*\.proto$)[^/-]+", re.ASCII)
"""Matches the subjects TOPIC-key, TOPIC-value and TOPIC-RECORD.

RECORD can contain any letter, because it may be a JSON Schema title.
"""


def topic_of(subject: str) -> str | None:
    """Return the topic that a subject belongs to.

    Subjects that are named after a record or an imported file don't belong to a topic.
    """
    parts = _OF_TOPIC.fullmatch(subject)
    return None if parts is None else parts[1]


async def require(user: User, operation: Operation, subject: str | None) -> None:
    """Raise HttpError unless the user is authorized for the subject. None means all subjects.

    Any user may read a subject that doesn't belong to a topic, because many topics share such a subject. To
    change it, the user needs the permission on a topic with the same name as the subject.
    """
    topic = subject and topic_of(subject)
    if topic is not None or operation is not Operation.DESCRIBE:
        await user.require(operation, topic or (subject and re.sub(r"[^A-Za-z0-9._-]", "_", subject)[:249]))


async def visible(user: User, subjects: Iterable[str]) -> set[str]:
    """Return the subjects that the user may read. Raises HttpError."""
    topics = {subject: topic_of(subject) for subject in subjects}
    permitted = await user.permitted(Operation.DESCRIBE, set(filter(None, topics.values())))
    return {subject for subject, topic in topics.items() if topic is None or topic in permitted}
