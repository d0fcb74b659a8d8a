"""Formatting helpers for the messages that several actions print."""

from collections.abc import Iterable, Mapping

from ottla.cli.java.exceptions import message_of
from ottla.protocol.ids import TopicPartition


def listed(partitions: Iterable[TopicPartition]) -> str:
    return ",".join(str(name) for name in sorted(partitions))


def format_errors(errors: Mapping[TopicPartition, Exception]) -> str:
    return "\n".join(f"{name}: {message_of(errors[name])}" for name in sorted(errors))
