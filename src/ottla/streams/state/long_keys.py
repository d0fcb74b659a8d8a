"""Stores keys of any length in LMDB, whose keys have 1 to 511 bytes.

A long key is stored as its beginning and a hash, and its remaining bytes go before the value. If keys could
only have two bytes, `anton` and `anna` would become:

    an + hash(anton)  ->  3, ton, value
    an + hash(anna)   ->  2, na, value

Keys with the same beginning are then neighbours, but in the order of their hashes. A scan sorts them.
"""

from collections.abc import Iterable, Iterator
from hashlib import blake2b
from typing import Final

_PREFIX: Final = b"\0"
"""Before each key, so that none is empty."""
_SHORT_MAX: Final = 480
_HASH_BYTES: Final = 24
_SIZE_BYTES: Final = 4


def stored_key(key: bytes) -> bytes:
    if len(key) <= _SHORT_MAX:
        return _PREFIX + key
    return _PREFIX + key[:_SHORT_MAX] + blake2b(key, digest_size=_HASH_BYTES).digest()


def stored_entry(key: bytes, value: bytes) -> tuple[bytes, bytes]:
    if len(key) <= _SHORT_MAX:
        return _PREFIX + key, value
    return stored_key(key), (len(key) - _SHORT_MAX).to_bytes(_SIZE_BYTES) + key[_SHORT_MAX:] + value


def original_value(key: bytes, stored: bytes) -> bytes:
    return stored if len(key) <= _SHORT_MAX else stored[_SIZE_BYTES + len(key) - _SHORT_MAX :]


def lower_bound(start: bytes) -> bytes:
    """Return a stored key that is not above those of the keys from `start` on."""
    return _PREFIX + start[:_SHORT_MAX]


def upper_bound(end: bytes) -> bytes:
    """Return a stored key that is above those of the keys before `end`."""
    return _PREFIX + (end if len(end) <= _SHORT_MAX else end[:_SHORT_MAX] + b"\xff" * (_HASH_BYTES + 1))


def original_entries(
    stored: Iterable[tuple[bytes, bytes]], *, descending: bool = False
) -> Iterator[tuple[bytes, bytes]]:
    """Return the entries of a scan in the order of their original keys."""
    neighbours: list[tuple[bytes, bytes]] = []
    for prefixed, value in stored:
        key = prefixed[1:]
        is_short = len(key) <= _SHORT_MAX
        if neighbours and (is_short or not neighbours[0][0].startswith(key[:_SHORT_MAX])):
            yield from sorted(neighbours, reverse=descending)
            neighbours = []
        if is_short:
            yield key, value
        else:
            key_end = _SIZE_BYTES + int.from_bytes(value[:_SIZE_BYTES])
            neighbours.append((key[:_SHORT_MAX] + value[_SIZE_BYTES:key_end], value[key_end:]))
    yield from sorted(neighbours, reverse=descending)
