"""Selects partitions using `topic:partition` patterns, or a topic regex and a list of partitions."""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from ottla.cli.java.exceptions import TerseFailure, runtime_failure
from ottla.cli.java.number import INT, is_number, number
from ottla.cli.java.split import split
from ottla.cli.tool_formats.topic_filter import IncludeList
from ottla.protocol.ids import TopicPartition

_RULE: Final = re.compile(r"([^:,]*)(?::(?:([0-9]*)|(?:([0-9]*)-([0-9]*))))?")


class Rule(NamedTuple):
    """A topic pattern, combined with a condition on the partition number."""

    topics: IncludeList
    has_partition: Callable[[int], bool]

    def allows(self, topic: str) -> bool:
        return self.topics.allows(topic, exclude_internal=False)


class PartitionFilter(NamedTuple):
    """Allows partitions that match any of the rules."""

    rules: list[Rule]

    def allows_topic(self, topic: str) -> bool:
        return any(rule.allows(topic) for rule in self.rules)

    def allows(self, topic_partition: TopicPartition) -> bool:
        return any(
            rule.allows(topic_partition.topic) and rule.has_partition(topic_partition.partition)
            for rule in self.rules
        )


def partition_filter(rules: str | None, topic: str | None, partitions: str | None) -> PartitionFilter:
    """Create a filter from `--topic-partitions`, or from `--topic` and `--partitions`.

    Raises JavaException if any of them is invalid.
    """
    if rules is not None:
        return PartitionFilter([_rule(text) for text in split(rules, ",")])

    wanted = _numbers(partitions or "")
    return PartitionFilter(
        [
            Rule(
                IncludeList(".*" if topic is None else topic),
                lambda partition: not wanted or partition in wanted,
            )
        ]
    )


def _numbers(text: str) -> set[int]:
    words = split(text, ",") if text else []
    if not all(is_number(word, INT) for word in words):
        raise TerseFailure(
            f"--partitions expects a comma separated list of numeric partition ids, but received: {text}"
        )
    return {int(word) for word in words}


def _rule(text: str) -> Rule:
    match = _RULE.fullmatch(text)
    if match is None:
        raise runtime_failure(TerseFailure(f"Invalid rule specification: {text}"))

    topics = IncludeList(match[1] or ".*")
    if match[2]:
        return Rule(topics, number(match[2]).__eq__)
    lowest = number(match[3]) if match[3] else 0
    end = number(match[4]) if match[4] else None
    return Rule(topics, lambda partition: lowest <= partition and (end is None or partition < end))
