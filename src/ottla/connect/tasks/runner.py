"""The interface between a task and the worker that supervises it."""

from collections.abc import Sequence
from typing import Protocol

from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.task_spec import Progress, TaskSpec


class OffsetStorage(Protocol):
    """The offsets of one source connector, which the worker keeps."""

    async def load(self) -> list[SourceOffset]:
        """Return all committed offsets.

        An exactly-once task calls this after it has started its producer, and so fenced earlier ones.
        Raises ConnectError if the offsets can't be read, or if the task has been replaced meanwhile.
        """

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        """Store offsets durably. Raises ConnectError.

        An exactly-once task writes its offsets itself, and calls this only to copy them from a topic of its
        connector to the topic of the workers.
        """


class Runner(Protocol):
    """Runs one task once."""

    progress: Progress

    async def run(self) -> None:
        """Move records until `stop` is called. Raises the error that has ended the task."""

    def stop(self) -> None:
        """Make `run` commit the offsets, close the connector and return. May be called before `run`."""


def create_runner(spec: TaskSpec, worker: WorkerConfig, offsets: OffsetStorage) -> Runner:
    """Return the runner of a source or a sink. Raises ConfigException, and errors of the connector's code."""
    raise NotImplementedError
