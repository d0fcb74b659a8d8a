"""Partition directory names: `<topic>-<partition>`, plus a suffix if the log is not in use.

A directory named `<topic>-<partition>.<unique>-delete` is awaiting deletion. The `-stray` suffix marks a
partition that isn't assigned to this broker, and `-future` marks the copy of a partition that is being moved
between log directories (`LocalLog`).
"""

import re
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition

DELETE = "-delete"
STRAY = "-stray"
FUTURE = "-future"
_MARKED = re.compile(r"(\S+-\S+)\.(\S+)(-delete|-stray|-future)")
_PARTITION_MAX = 0x7FFFFFFF
_NAME_MAX = 255


class DirectoryName(NamedTuple):
    """The parts of a directory name. `suffix` is empty for a partition in use."""

    partition: TopicPartition
    suffix: str


def marked_directory_name(partition: TopicPartition, unique: str, suffix: str) -> str:
    """Return a directory name with a suffix. Long topic names are truncated."""
    ending = f"-{partition.partition}.{unique}{suffix}"
    return partition.topic[: _NAME_MAX - len(ending)] + ending


def can_be_moved(partition: TopicPartition) -> bool:
    """Return whether the partition's directory name is short enough to add the `-future` suffix."""
    return len(f"{partition}.{32 * '0'}{FUTURE}") <= _NAME_MAX


def parse_directory_name(name: str) -> DirectoryName | None:
    """Parse a directory name, or return None if it doesn't name a partition."""
    suffix = ""
    if name.endswith((DELETE, STRAY, FUTURE)):
        marked = _MARKED.fullmatch(name)
        if marked is None:
            return None
        name = marked[1]
        suffix = marked[3]

    topic, _, partition = name.rpartition("-")
    if not topic or not partition.isascii() or not partition.isdecimal() or int(partition) > _PARTITION_MAX:
        return None
    return DirectoryName(TopicPartition(topic, int(partition)), suffix)
