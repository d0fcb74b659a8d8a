"""Works out what each of a topic's readers has done with a particular record."""

from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple

from ottla.overview.dead_letters import DeadLetterTopic, OpenLetter
from ottla.overview.groups import GroupProgress
from ottla.overview.readers import reader_of
from ottla.protocol.ids import TopicPartition


class Delivery(NamedTuple):
    """What happened to one record at one reader.

    The outcomes "replayed" and "discarded" say how the record's latest dead letter was closed.
    """

    outcome: Literal["passed", "waiting", "failed", "replayed", "discarded"]
    topic: DeadLetterTopic | None = None
    letter: OpenLetter | None = None
    """The open dead letter in `topic`, if the outcome is "failed"."""


async def deliveries(
    partition: TopicPartition,
    offset: int,
    groups: Mapping[str, GroupProgress],
    dead_letter_topics: Iterable[DeadLetterTopic],
) -> dict[str, Delivery]:
    """Return each reader's outcome for the record at `offset`. Raises KafkaError.

    Read the dead-letter topics after fetching the group offsets. Readers write a dead letter before they
    commit, so this order ensures that a failed record is never reported as passed.
    """
    outcomes = {}
    for group in groups.values():
        if any(topic == partition.topic for topic, _ in group.partitions):
            progress = group.partitions.get(partition)
            is_passed = progress is not None and (progress.committed or 0) > offset
            outcomes[reader_of(group.listing)] = Delivery("passed" if is_passed else "waiting")

    failed = {}
    for topic in dead_letter_topics:
        letters = topic.letters_of(partition, offset)
        for id_, reader in letters.items():
            if topic.is_open(id_):
                outcomes[reader] = Delivery("failed")
            else:
                outcomes[reader] = Delivery("discarded" if topic.is_discarded(id_) else "replayed")
        async for letter in topic.describe(filter(topic.is_open, letters)):
            failed[letter.reader] = Delivery("failed", topic, letter)

    return dict(sorted((outcomes | failed).items()))
