"""Finds out what each reader of a topic has done with one record."""

from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple

from ottla.overview.dead_letters import DeadLetterTopic, OpenLetter
from ottla.overview.groups import GroupProgress
from ottla.overview.readers import reader_of
from ottla.protocol.ids import TopicPartition


class Delivery(NamedTuple):
    """The outcome of one record for one reader. "closed": its dead letter was replayed or discarded."""

    outcome: Literal["passed", "waiting", "failed", "closed"]
    topic: DeadLetterTopic | None = None
    letter: OpenLetter | None = None
    """The open dead letter in `topic`, if the outcome is "failed"."""


async def deliveries(
    partition: TopicPartition,
    offset: int,
    groups: Mapping[str, GroupProgress],
    dead_letter_topics: Iterable[DeadLetterTopic],
) -> dict[str, Delivery]:
    """Return the outcomes by reader. Raises KafkaError.

    The dead-letter topics must have been read after the offsets of the groups. A reader writes a dead letter
    before it commits, so a failed record then never counts as passed.
    """
    found = {}
    for group in groups.values():
        if any(topic == partition.topic for topic, _ in group.partitions):
            progress = group.partitions.get(partition)
            is_passed = progress is not None and (progress.committed or 0) > offset
            found[reader_of(group.listing)] = Delivery("passed" if is_passed else "waiting")
    failed = {}
    for topic in dead_letter_topics:
        letters = topic.letters_of(partition, offset)
        found |= dict.fromkeys(letters.values(), Delivery("closed"))
        async for letter in topic.describe(filter(topic.is_open, letters)):
            failed[letter.reader] = Delivery("failed", topic, letter)
    return dict(sorted((found | failed).items()))
