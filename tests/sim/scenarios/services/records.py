"""The simulation's topics and records. A record's number determines its partition, offset and key."""

from typing import Final

from ottla.protocol.ids import TopicPartition

INPUT: Final = "input"
OUTPUT: Final = "output"
FAILED: Final = "failed"
PARTITION_COUNT: Final = 2
BYTES_MAX: Final = 20_000
"""The `max.message.bytes` of the results and of the dead letters."""
KEY_COUNT: Final = 8


def partition_of(number: int) -> int:
    return number % PARTITION_COUNT


def key_of(number: int) -> bytes:
    return b"%d" % (number % KEY_COUNT)


def value_of(number: int, size: int = 0) -> bytes:
    return (b"%d" % number).ljust(size)


def number_of(value: bytes) -> int:
    return int(value[:10])


def number_at(partition: TopicPartition, offset: int) -> int:
    return offset * PARTITION_COUNT + partition.partition
