"""Publishes a partition's objects exactly once, even after a crash or while a former owner is running.

Each partition has a folder of numbered commits. A writer takes these steps:

1. It checks that the final paths are free, and uploads its objects to that folder, which readers ignore.
2. It creates the next commit, which records the next offset and the final paths. Only one writer can succeed.
3. It copies the objects to their final paths, and deletes everything in the folder except the commit.

A new owner repeats step 3 for the last commit, and then creates an empty commit to fence the previous owner.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from typing import Final, TypeVar

import msgspec

from ottla.client.core.stored_offset import StoredOffset, is_foreign
from ottla.client.runtime.ports import current_ports
from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.object_storage.store import Store

Result = TypeVar("Result")
_COMMIT: Final = ".commit"
_REPLACE_RETRIES: Final = 3


class Fenced(ConnectError):
    """Another task has written a commit for the partition."""

    def __init__(self, folder: str) -> None:
        super().__init__(
            f"Another task is also writing to {folder}. The next task will continue from where that one "
            "stops."
        )


class Commit(msgspec.Struct, frozen=True):
    """The content of a commit."""

    id: str
    next_offset: StoredOffset | None
    """The offset of the next record. None before the first record."""
    paths: list[str]
    lost_end: int = 0
    """Objects below this offset may contain records that were lost when the cluster was restored."""
    topic_id: str = ""
    """The id of the topic that `next_offset` refers to, or an empty string if it is unknown."""


class CommitLog:
    """One partition's commit log. Any method that raises Retry can safely be called again."""

    def __init__(self, store: Store, folder: str) -> None:
        self._store = store
        self.folder = folder
        self.lost_end = 0
        self.topic_id = ""
        self._number = 0
        """The number of the last published commit."""
        self._prepared: Commit | None = None

    async def take_over(self, cluster_id: str = "", topic_id: str = "") -> StoredOffset | None:
        """Become the owner, and return the offset of the next record.

        If that offset is from this cluster but was stored without a topic id, it is assigned `topic_id`.
        """
        names = await self._store.names(self.folder)
        self._number = _last_number(names)
        offset = None
        if self._number:
            last = await self._read(self._number)
            await self._publish(self._number, last, names)
            offset = last.next_offset
            self.lost_end = last.lost_end
            self.topic_id = last.topic_id
        if offset and not is_foreign(offset.cluster_id, cluster_id):
            self.topic_id = self.topic_id or topic_id

        await self.prepare({}, offset)
        try:
            await self.complete()
        except Fenced as error:
            raise Retry(str(error)) from None
        return offset

    async def replace_offset(self, replace: Callable[[StoredOffset], StoredOffset | None]) -> None:
        """Commit the offset that `replace` returns.

        If `replace` returns None, nothing is committed and the current owner stays in place. May raise Fenced
        or Retry.
        """
        for _ in range(_REPLACE_RETRIES):
            with suppress(Fenced, Retry):  # a task that rejects the offset takes over again on every restart
                return await self._replace_offset(replace)
        return await self._replace_offset(replace)

    async def _replace_offset(self, replace: Callable[[StoredOffset], StoredOffset | None]) -> None:
        names = await self._store.names(self.folder)
        self._number = _last_number(names)
        last = await self._read(self._number) if self._number else None
        if last and last.next_offset and (offset := replace(last.next_offset)):
            await self._publish(self._number, last, names)
            self.lost_end = max(last.lost_end, last.next_offset.offset)
            self.topic_id = last.topic_id if offset.offset else ""
            await self.prepare({}, offset)
            await self.complete()

    async def prepare(self, objects: Mapping[str, bytes], offset: StoredOffset | None) -> None:
        """Stage objects, keyed by final path (step 1).

        `complete` must succeed before this method is called again.
        """
        await gather_all(self._check_is_free(path) for path in objects)
        commit_id = f"{current_ports().entropy.below(2**128):032x}"
        commit = Commit(commit_id, offset, list(objects), self.lost_end, self.topic_id)
        staged = zip(_staged_names(self._number + 1, commit), objects.values(), strict=True)
        await gather_all(self._store.put(self._path(name), content) for name, content in staged)
        self._prepared = commit

    async def complete(self) -> None:
        """Commit and publish any prepared objects (steps 2 and 3).

        Raises Fenced if another task took over.
        """
        if (commit := self._prepared) is None:
            return

        number = self._number + 1
        commit_name = _commit_name(number)
        is_created = await self._store.create(self._path(commit_name), msgspec.json.encode(commit))
        names = await self._store.names(self.folder)
        # Creating the commit doesn't prove ownership, because an older commit with this number may have been
        # deleted.
        if not is_created or _last_number(names) != number:
            raise Fenced(self.folder)

        await self._publish(number, commit, names)
        if obsolete := [
            self._path(name) for name in names if name != commit_name and name < f"{number + 1:020}"
        ]:
            await self._store.delete(obsolete)
        self._number = number
        self._prepared = None

    async def _check_is_free(self, path: str) -> None:
        """Raise ConnectError if an object already exists at `path`.

        We must check before committing, because failing afterwards would skip the object's records.
        """
        if not await self._store.exists(path):
            return
        if _last_number(await self._store.names(self.folder)) != self._number:
            raise Fenced(self.folder)
        raise ConnectError(
            f"An object named {path.rpartition('/')[2]} already exists and won't be replaced. It came from "
            "another connector or an earlier topic, or was written before a restore. Choose another "
            "topics.dir."
        )

    async def _read(self, number: int) -> Commit:
        path = self._path(_commit_name(number))
        content = await self._store.get(path)
        if content is None:
            raise Retry(f"Another task is still writing to {self.folder}.")

        try:
            commit = msgspec.json.decode(content, type=Commit)
        except msgspec.DecodeError:
            raise ConnectError(f"{path} is corrupt. Restore it, or choose another topics.dir.") from None
        return commit

    async def _publish(self, number: int, commit: Commit, names: list[str]) -> None:
        """Copy the staged objects to their final paths.

        If an object is no longer staged, it has already been copied.
        """
        present = set(names)
        await gather_all(
            self._store.copy(self._path(name), path)
            for name, path in zip(_staged_names(number, commit), commit.paths, strict=True)
            if name in present
        )

    def _path(self, name: str) -> str:
        return f"{self.folder}/{name}"


async def gather_all(calls: Iterable[Awaitable[Result]]) -> list[Result]:
    """Run calls concurrently until all have finished, and return their results.

    If any calls failed, raise one of their errors, preferring an error other than Retry.
    """
    results = await asyncio.gather(*calls, return_exceptions=True)
    if errors := [result for result in results if isinstance(result, BaseException)]:
        raise min(errors, key=lambda error: isinstance(error, Retry))
    return [result for result in results if not isinstance(result, BaseException)]


def _commit_name(number: int) -> str:
    return f"{number:020}{_COMMIT}"


def _staged_names(number: int, commit: Commit) -> list[str]:
    return [f"{number:020}.{commit.id}.{index}.staged" for index in range(len(commit.paths))]


def _last_number(names: list[str]) -> int:
    numbers = (name.removesuffix(_COMMIT) for name in names if name.endswith(_COMMIT))
    return max((int(number) for number in numbers if number.isdecimal()), default=0)
