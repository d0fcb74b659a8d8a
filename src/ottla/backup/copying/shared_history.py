"""The history objects of the previous series, which spare a new base the reading of tiered storage."""

from collections import defaultdict
from contextlib import suppress

from ottla.backup.errors import DamagedObject
from ottla.backup.repository.manifest import HistoryObject, Manifest
from ottla.backup.repository.repository import Repository


class SharedHistory:
    """The methods raise StoreUnavailable."""

    def __init__(self, repository: Repository, previous: Manifest | None, *, is_doubted: bool) -> None:
        """`previous` is the last manifest of that series. If it `is_doubted`, each object is read first."""
        self._repository = repository
        self._previous = previous
        self._is_doubted = is_doubted or bool(previous and previous.doubts_history)
        self._by_copy: dict[int, list[HistoryObject]] | None = None

    @property
    def producer_id_max(self) -> int:
        return -1 if self._previous is None else self._previous.producer_id_max

    @property
    def verified_history(self) -> str:
        return "" if self._previous is None else self._previous.verified_history

    async def take(self, topic_id: bytes, index: int) -> list[HistoryObject]:
        """Return the objects of a partition in the order of their offsets.

        A second call returns none, because the leader may have refused them as diverged from its log.
        """
        if self._previous is None:
            return []
        if self._by_copy is None:
            self._by_copy = await self._find(self._previous)
        for topic in self._previous.topics.values():
            if topic.id == topic_id and index < len(topic.partitions):
                return self._by_copy.pop(topic.partitions[index].id, [])
        return []

    async def is_intact(self, shared: HistoryObject) -> bool:
        with suppress(DamagedObject):
            return not self._is_doubted or bool(await self._repository.content(shared.path))
        return False

    async def _find(self, previous: Manifest) -> dict[int, list[HistoryObject]]:
        found = defaultdict(list)
        present = await self._repository.history_paths(previous.series)
        with suppress(DamagedObject):  # then the history is copied again
            for shared in await self._repository.history_objects(previous):
                if shared.path in present:
                    found[shared.chunk.copy_id].append(shared)
        return found
