"""Locks log directories against other processes, including Apache Kafka, with a `.lock` file."""

import os
from collections.abc import Iterable
from types import TracebackType

from ottla.host.file_locks import lock_like_java
from ottla.server.node.storage.log_directories import StorageError

LOCK_FILE = ".lock"


class DirectoryLocks:
    """Holds the locks on a node's log directories. The OS releases them if the process exits."""

    def __init__(self, directories: Iterable[str]) -> None:
        """Lock each existing directory. Raises StorageError."""
        self._files: list[int] = []
        for directory in sorted(set(directories)):
            if os.path.isdir(directory):
                self._lock(directory)

    def __enter__(self) -> "DirectoryLocks":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        while self._files:
            os.close(self._files.pop())

    def _lock(self, directory: str) -> None:
        path = f"{directory}/{LOCK_FILE}"
        try:
            file = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
        except OSError as error:
            self.close()
            raise StorageError(
                f"Can't write to the log directory {directory}: {error.strerror}. "
                "Make it and all its files writable for the node's user."
            ) from error

        self._files.append(file)
        try:
            lock_like_java(file)
        except OSError:
            self.close()
            raise StorageError(
                f"Failed to acquire lock on file {LOCK_FILE} in {directory}. A Kafka instance in another "
                "process or thread is using this directory."
            ) from None
