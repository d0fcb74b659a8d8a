"""Stores source offsets in a single log."""

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager

from ottla.connect.core.source_offsets import Position, SourceOffset, decode_offset, encode_key, encode_offset
from ottla.connect.storage.log import Log


class OffsetStore:
    """Tracks the latest offset for each connector's source partitions."""

    def __init__(self, log: Log) -> None:
        self._log = log
        self._offsets: dict[str, dict[bytes, tuple[bytes, SourceOffset]]] = {}
        """Offsets by connector and canonical key.

        Each entry also keeps its original key, because a Java worker may have ordered the fields differently.
        """

    def reading(self) -> AbstractAsyncContextManager[None]:
        return self._log.reading(self._apply)

    async def load(self, connector: str) -> dict[bytes, SourceOffset]:
        """Return a connector's committed offsets, keyed by their source partition's canonical key."""
        await self._log.read_to_end()
        return {key: offset for key, (_, offset) in self._offsets.get(connector, {}).items()}

    async def find(self, connector: str, partition: Position) -> Position | None:
        """Return one source partition's committed offset, or None."""
        await self._log.read_to_end()
        entry = self._offsets.get(connector, {}).get(encode_key(connector, partition))
        return entry and entry[1].offset

    async def store(self, connector: str, offsets: Sequence[SourceOffset]) -> None:
        stored = self._offsets.get(connector, {})
        entries = []
        for offset in offsets:
            key, value = encode_offset(connector, offset)
            entries.append((stored[key][0] if key in stored else key, value))
        await self._log.append(entries)

    def _apply(self, _: int, key: bytes, value: bytes | None) -> None:
        connector, offset = decode_offset(key, value)
        offsets = self._offsets.setdefault(connector, {})
        if offset.offset is None:
            offsets.pop(encode_key(connector, offset.partition), None)
        else:
            offsets[encode_key(connector, offset.partition)] = key, offset
        if not offsets:
            del self._offsets[connector]
