"""Converts Kafka's names to Python's naming conventions."""

import re

_WORD_START = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")


def snake_case(name: str) -> str:
    """Convert `KRaftVersionRecord` to `kraft_version_record` and `TopicId` to `topic_id`."""
    return _WORD_START.sub("_", name.replace("KRaft", "Kraft")).lower()


def camel_case(name: str) -> str:
    """Convert `TopicId` to `topicId`, as in Kafka's error messages."""
    return name[0].lower() + name[1:]


def words(name: str) -> str:
    """Convert `HeartbeatRequest` to `Heartbeat request`, for use in a sentence."""
    return snake_case(name).replace("_", " ").capitalize()
