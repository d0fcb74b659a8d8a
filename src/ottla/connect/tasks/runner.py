"""The interface between a task and the worker that supervises it."""

from typing import Protocol

from ottla.connect.api.connector import Source
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskProgress, TaskSpec
from ottla.connect.tasks.connector_keys import check_connector_keys
from ottla.connect.tasks.source.offset_storage import OffsetStorage

__all__ = ["OffsetStorage", "Runner", "create_runner"]


class Runner(Protocol):
    """Runs a task from startup to shutdown. Each restart uses a new runner."""

    progress: TaskProgress

    async def run(self) -> None:
        """Move records until `stop` is called. If the task fails, its error is raised."""

    def stop(self) -> None:
        """Make `run` commit the offsets, close the connector and return. May be called before `run`."""


def create_runner(spec: TaskSpec, worker: WorkerConfig, offsets: OffsetStorage) -> Runner:
    """Create a source or sink runner. Raises ConfigException, or any error from the connector's code."""
    configured = configure_connector(spec.properties, worker)
    # A Java worker or an earlier release may have stored a setting that validation would have rejected.
    check_connector_keys(type(configured.connector), worker.resolve(spec.properties), worker.plugins)

    if isinstance(configured.connector, Source):  # import lazily, to load only the client we need
        from ottla.connect.tasks.source.runner import SourceRunner

        return SourceRunner(spec, configured, worker, offsets)
    from ottla.connect.tasks.sink.runner import SinkRunner

    return SinkRunner(spec, configured, worker)
