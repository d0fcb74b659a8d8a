"""The iteration order of Java's HashMap, which is visible in Kafka's responses and tool output."""

from collections.abc import Callable, Hashable, Iterable
from functools import lru_cache
from typing import Any, TypeVar

from ottla.protocol.ids import TopicPartition

Key = TypeVar("Key", bound=Hashable)

_LOAD = 0.75
_CAPACITY = 16


def string_hash(text: str) -> int:
    """Compute `String.hashCode`, a signed 32-bit hash of the UTF-16 code units."""
    value = 0
    if text.isascii():
        for unit in text.encode():
            value = (31 * value + unit) & 0xFFFFFFFF
    else:
        units = text.encode("utf-16-be", "surrogatepass")
        for high, low in zip(units[::2], units[1::2], strict=True):
            value = (31 * value + (high << 8 | low)) & 0xFFFFFFFF
    return value - (1 << 32) if value & 0x80000000 else value


def partition_hash(partition: TopicPartition) -> int:
    """Compute `TopicPartition.hashCode`."""
    return 31 * (31 + partition.partition) + string_hash(partition.topic)


@lru_cache(maxsize=512)
def partition_for_key(key: str, partitions: int) -> int:
    """Return the partition for `key`, as Kafka computes it (`Utils.abs(key.hashCode)`).

    The result is cached, because group members send many requests and each hash takes microseconds.
    """
    hash_ = string_hash(key)
    return 0 if hash_ == -(2**31) else abs(hash_) % partitions


def integer_hash(number: int) -> int:
    """Compute `Integer.hashCode`."""
    return number


def hash_order(
    keys: Iterable[Key], hash_of: Callable[[Key], int] | None = None, capacity: int = _CAPACITY
) -> list[Key]:
    """Return `keys` in the order in which a HashMap with this initial capacity iterates over them.

    Keys are inserted in the order given. If `hash_of` is omitted, they must be strings.
    """
    spread = _spread_of(hash_of or string_hash)
    distinct = list(dict.fromkeys(keys))

    size = 1
    while size < capacity:
        size *= 2
    while len(distinct) > size * _LOAD:
        size *= 2

    return sorted(distinct, key=lambda key: spread(key) & (size - 1))


def _spread_of(hash_of: Callable[[Any], int]) -> Callable[[Any], int]:
    def spread(key: Any) -> int:
        value = hash_of(key) & 0xFFFFFFFF
        return value ^ (value >> 16)

    return spread
