"""The offsets of sources in one log."""

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager

from ottla.connect.core.source_offsets import SourceOffset, decode_offset, encode_key, encode_offset
from ottla.connect.storage.log import Log


class OffsetStore:
    """The last offset of each source partition of each connector."""

    def __init__(self, log: Log) -> None:
        self._log = log
        self._offsets: dict[str, dict[bytes, tuple[bytes, SourceOffset]]] = {}
        """Offsets by connector and canonical key.

        Each entry keeps its original key, whose fields Java may have ordered differently.
        """

    def reading(self) -> AbstractAsyncContextManager[None]:
        return self._log.reading(self._apply)

    async def load(self, connector: str) -> dict[bytes, SourceOffset]:
        """Return all committed offsets of a connector, by the canonical key of their source partition."""
        await self._log.read_to_end()
        return {key: offset for key, (_, offset) in self._offsets.get(connector, {}).items()}

    async def store(self, connector: str, offsets: Sequence[SourceOffset]) -> None:
        known = self._offsets.get(connector, {})
        entries = []
        for offset in offsets:
            key, value = encode_offset(connector, offset)
            entries.append((known[key][0] if key in known else key, value))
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
