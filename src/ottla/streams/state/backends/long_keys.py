"""Stores keys of any length in LMDB, which only allows keys of 1 to 511 bytes.

A long key is stored as its first bytes plus a hash, and the rest of the key is prepended to the value. If
keys were limited to two bytes, `anton` and `anna` would become:

    an + hash(anton)  ->  3, ton, value
    an + hash(anna)   ->  2, na, value

Keys that share a prefix are then adjacent, but ordered by hash, so a scan has to sort them.
"""

from collections.abc import Iterable, Iterator
from hashlib import blake2b
from typing import Final

PREFIX: Final = b"\0"
"""Prepended to every stored key, because LMDB rejects empty keys."""
SHORT_MAX: Final = 480
"""Keys up to this length only need the prefix, and their values are stored unchanged."""
_HASH_BYTES: Final = 24
_SIZE_BYTES: Final = 4


def stored_key(long_key: bytes) -> bytes:
    return PREFIX + long_key[:SHORT_MAX] + blake2b(long_key, digest_size=_HASH_BYTES).digest()


def stored_value(long_key: bytes, value: bytes) -> bytes:
    return (len(long_key) - SHORT_MAX).to_bytes(_SIZE_BYTES) + long_key[SHORT_MAX:] + value


def original_value(long_key: bytes, stored: bytes) -> bytes:
    return stored[_SIZE_BYTES + len(long_key) - SHORT_MAX :]


def lower_bound(start: bytes) -> bytes:
    """Return the stored key at which a scan from `start` begins."""
    return PREFIX + start[:SHORT_MAX]


def upper_bound(end: bytes) -> bytes:
    """Return the stored key before which a scan up to `end` stops."""
    return PREFIX + (end if len(end) <= SHORT_MAX else end[:SHORT_MAX] + b"\xff" * (_HASH_BYTES + 1))


def original_entries(
    stored: Iterable[tuple[bytes, bytes]], *, descending: bool = False
) -> Iterator[tuple[bytes, bytes]]:
    """Yield a scan's entries with their original keys, in key order."""
    neighbours: list[tuple[bytes, bytes]] = []
    for prefixed, value in stored:
        key = prefixed[1:]
        if neighbours and (len(key) <= SHORT_MAX or not neighbours[0][0].startswith(key[:SHORT_MAX])):
            yield from sorted(neighbours, reverse=descending)
            neighbours = []
        if len(key) <= SHORT_MAX:
            yield key, value
        else:
            key_end = _SIZE_BYTES + int.from_bytes(value[:_SIZE_BYTES])
            neighbours.append((key[:SHORT_MAX] + value[_SIZE_BYTES:key_end], value[key_end:]))
    yield from sorted(neighbours, reverse=descending)
