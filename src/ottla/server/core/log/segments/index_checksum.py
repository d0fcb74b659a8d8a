"""The `.txncrc` file, which holds the length and checksum of a segment's transaction index.

Apache Kafka and earlier releases ignore this file, so it stays behind when they change the segment. It
therefore includes the size of the `.log` file, and only applies to a segment of that size.
"""

from struct import Struct
from typing import Final, NamedTuple

_LAYOUT: Final = Struct(">qqI")
UNKNOWN_SIZE: Final = -1
"""An index size that matches no index, so that the next startup rebuilds it."""


class IndexChecksum(NamedTuple):
    """A transaction index's size and CRC-32C, at the time when its segment was `log_size` bytes long."""

    log_size: int
    index_size: int
    crc: int

    def encode(self) -> bytes:
        return _LAYOUT.pack(*self)


def decode_checksum(data: bytes, log_size: int) -> IndexChecksum | None:
    """Return the checksum in `data`, or None if it is incomplete or is for a segment of another size."""
    if len(data) != _LAYOUT.size:
        return None
    checksum = IndexChecksum(*_LAYOUT.unpack(data))
    return checksum if checksum.log_size == log_size else None
