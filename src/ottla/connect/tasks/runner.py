"""The interface between a task and the worker that supervises it."""

from typing import Protocol

from ottla.connect.api.connector import Source
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskProgress, TaskSpec
from ottla.connect.tasks.offset_storage import OffsetStorage

__all__ = ["OffsetStorage", "Runner", "create_runner"]


class Runner(Protocol):
    """Runs one task once."""

    progress: TaskProgress

    async def run(self) -> None:
        """Move records until `stop` is called. Raises the error that has ended the task."""

    def stop(self) -> None:
        """Make `run` commit the offsets, close the connector and return. May be called before `run`."""


def create_runner(spec: TaskSpec, worker: WorkerConfig, offsets: OffsetStorage) -> Runner:
    """Return the runner of a source or a sink. Raises ConfigException, and errors of the connector's code."""
    configured = configure_connector(spec.properties, worker)
    if isinstance(configured.connector, Source):  # each kind imports only the client that it needs
        from ottla.connect.tasks.source_runner import SourceRunner

        return SourceRunner(spec, configured, worker, offsets)
    from ottla.connect.tasks.sink_runner import SinkRunner

    return SinkRunner(spec, configured, worker)
