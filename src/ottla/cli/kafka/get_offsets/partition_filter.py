"""Selects partitions by `topic:partition` patterns, or by a regular expression and a list of numbers."""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from ottla.cli.java.exceptions import TerseFailure, runtime_failure
from ottla.cli.java.number import INT, is_number, number
from ottla.cli.java.split import split
from ottla.cli.shared.topic_filter import IncludeList
from ottla.protocol.ids import TopicPartition

_RULE: Final = re.compile(r"([^:,]*)(?::(?:([0-9]*)|(?:([0-9]*)-([0-9]*))))?")


class Rule(NamedTuple):
    """A pattern for topics, and a condition for partition numbers."""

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

    Raises JavaException.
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
    found = _RULE.fullmatch(text)
    if found is None:
        raise runtime_failure(TerseFailure(f"Invalid rule specification: {text}"))
    topics = IncludeList(found[1] or ".*")
    if found[2]:
        return Rule(topics, number(found[2]).__eq__)
    lowest = number(found[3]) if found[3] else 0
    end = number(found[4]) if found[4] else None
    return Rule(topics, lambda partition: lowest <= partition and (end is None or partition < end))
