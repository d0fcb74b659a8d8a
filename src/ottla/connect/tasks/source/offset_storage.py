"""The interface through which a source task accesses its stored offsets."""

from collections.abc import Sequence
from typing import Protocol

from ottla.connect.core.source_offsets import Position, SourceOffset


class OffsetStorage(Protocol):
    """Access to one source connector's offsets, which are managed by the worker."""

    async def load(self) -> list[SourceOffset]:
        """Return all committed offsets.

        An exactly-once task calls this method after starting its producer, which fences the producers of
        earlier tasks. Raises ConnectError if the offsets can't be read, or if the task has been replaced in
        the meantime.
        """

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        """Store offsets durably. Raises ConnectError.

        An exactly-once task writes its offsets itself, and calls this only to copy them from the connector's
        own offsets topic to the workers' shared topic.
        """

    async def load_mark(self, topic: str) -> Position | None:
        """Return what any task has stored about a topic's format, or None. Raises ConnectError."""

    async def store_mark(self, topic: str, mark: Position) -> None:
        """Durably store a topic's format, for all connectors. Raises ConnectError."""
