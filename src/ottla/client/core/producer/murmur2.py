"""The hash that assigns keys to partitions, as in Kafka's clients."""

from struct import unpack_from

_SEED, _FACTOR, _SHIFT = 0x9747B28C, 0x5BD1E995, 24
_MASK, _POSITIVE = 0xFFFFFFFF, 0x7FFFFFFF


def murmur2(data: bytes) -> int:
    """Return the unsigned 32-bit hash of `data`."""
    value = _SEED ^ len(data)
    whole = len(data) & ~3
    for word in unpack_from(f"<{whole >> 2}I", data) if whole else ():
        mixed = word * _FACTOR & _MASK
        value = (value * _FACTOR ^ (mixed ^ mixed >> _SHIFT) * _FACTOR) & _MASK
    if len(data) > whole:
        value = (value ^ int.from_bytes(data[whole:], "little")) * _FACTOR & _MASK
    value = (value ^ value >> 13) * _FACTOR & _MASK
    return value ^ value >> 15


def partition_for_key(key: bytes, partitions: int) -> int:
    """Return the partition of records with this key, in a topic with this number of partitions."""
    return (murmur2(key) & _POSITIVE) % partitions


def key_hash(key: bytes) -> int:
    """Return the hash of a key. The key's partition is this hash modulo the number of partitions."""
    return murmur2(key) & _POSITIVE
