"""The murmur2 hash, which assigns keys to partitions in the same way as Kafka's clients."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from mypy_extensions import i64

_SEED: Final = 0x9747B28C
_FACTOR: Final = 0x5BD1E995
_MASK: Final = 0xFFFFFFFF
_POSITIVE: Final = 0x7FFFFFFF


def murmur2(data: bytes) -> i64:
    """Return the unsigned 32-bit hash of `data`."""
    size: i64 = len(data)
    value = _SEED ^ size
    whole = size & ~3

    for index in range(0, whole, 4):
        mixed = _mixed(_little_endian(data, index, index + 4))
        value = _mixed(value) ^ _mixed(mixed ^ mixed >> 24)
    if size > whole:
        value = _mixed(value ^ _little_endian(data, whole, size))

    value = _mixed(value ^ value >> 13)
    return value ^ value >> 15


def partition_for_key(key: bytes, partitions: int) -> int:
    """Return the partition that a key maps to, in a topic with this many partitions."""
    return key_hash(key) % partitions


def key_hash(key: bytes) -> int:
    """Return a key's non-negative hash. The key's partition is this hash modulo the partition count."""
    # A cache of recent keys gains nothing in compiled code, and would use memory outside `buffer.memory`.
    return murmur2(key) & _POSITIVE


def _mixed(value: i64) -> i64:
    return value * _FACTOR & _MASK


def _little_endian(data: bytes, start: i64, end: i64) -> i64:
    word: i64 = 0
    for index in range(start, end):
        byte: i64 = data[index]
        word |= byte << 8 * (index - start)
    return word
