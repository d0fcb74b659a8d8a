"""The common base of the source and sink drivers."""

import asyncio
import gc
from abc import ABC, abstractmethod
from collections.abc import Coroutine, Mapping, Sequence
from concurrent.futures import wait
from pathlib import Path
from typing import Any, Final, Self, TypeVar
from warnings import catch_warnings

from ottla.config.key_rules import warn_of_ignored
from ottla.connect.api.calling import Caller
from ottla.connect.api.connector import Connector
from ottla.connect.api.plugin import Plugin
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.config.plugins import Plugins
from ottla.connect.config.worker_config import PLAIN_CONVERTERS, WorkerConfig
from ottla.connect.tasks.connector_keys import check_connector_keys
from ottla.connect.tasks.pipeline import Pipeline
from ottla.testing.loop_thread import LoopThread

Result = TypeVar("Result")
Config = Mapping[str, object]
"""A connector's settings. Values are converted to strings."""
_CANCEL_S: Final = 0.05
_WORKER: Final = {"allowed.paths": "/", "plugin.path": ".", **PLAIN_CONVERTERS}
"""The worker's settings, which use the same data formats as `ottla connect start`."""


class Driver(ABC):
    """Runs a connector's first task on an event loop in a thread.

    The driver also serves as the connector's `task`.
    """

    connector = "test"
    id = 0
    count = 1

    def __init__(
        self,
        connector: type[Connector] | str,
        config: Config,
        plugins: Sequence[type[Plugin]],
        timeout_s: float,
    ) -> None:
        self._worker = WorkerConfig.from_properties(_WORKER)
        known = list(plugins) if isinstance(connector, str) else [connector, *plugins]
        self._worker.plugins = Plugins(self._worker.plugin_path, known=known)
        if isinstance(connector, str):
            connector = self._worker.plugins.find(Connector, connector)

        texts = {key: _text(value) for key, value in config.items()}
        self._properties = {"name": self.connector, "connector.class": connector.class_name, **texts}
        ignored_keys = check_connector_keys(connector, self._properties, self._worker.plugins)
        warn_of_ignored(connector.__name__, ignored_keys)

        self._timeout_s = timeout_s
        self._is_open = False
        self._loop = LoopThread()
        try:
            self._run("start", self._start())
        except BaseException:
            self._loop.close()
            raise

    def allows(self, path: Path) -> bool:
        return self._worker.allows(path)

    def restart(self, *, kill: bool = False) -> None:
        """Stop the task without committing, and start a new one from the committed offsets.

        Args:
            kill: Simulate a crash by not calling the connector's `close`. Its files, sockets and locks are
                freed by garbage collection instead.
        """
        with catch_warnings(action="ignore", category=ResourceWarning):
            self._run("stop", self._stop(kill))
            if kill:
                gc.collect()
        self._run("start", self._start())

    def close(self) -> None:
        """Stop the task. Leaving a `with` block calls this method."""
        try:
            if self._is_open:
                self._run("stop", self._stop(kill=False))
        finally:
            self._loop.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    async def _start(self) -> None:
        self._caller = Caller()
        connector, config, _ = configure_connector(self._properties, self._worker)
        first, *_ = await self._caller.call(connector.split, config.tasks_max)
        self._configured = configure_connector({**self._properties, **first}, self._worker)
        self._pipeline = Pipeline(self._configured, self._worker)
        self._is_connected = True
        """False after an outage, from the time the connector is closed until it has been reopened."""
        await self._open()
        self._is_open = True

    @abstractmethod
    async def _open(self) -> None: ...

    async def _stop(self, kill: bool) -> None:
        self._is_open = False
        connector = self._configured.connector
        try:
            if kill:
                await self._caller.call(vars(connector).clear)
            elif self._is_connected:
                await self._caller.call(connector.close)
        finally:
            self._caller.close()

    def _run(self, action: str, work: Coroutine[Any, Any, Result]) -> Result:
        future = self._loop.submit(work)
        if not wait([future], self._timeout_s).done:
            place = self._loop.describe()
            future.cancel()
            wait([self._loop.submit(asyncio.sleep(_CANCEL_S))], 2 * _CANCEL_S)
            raise TimeoutError(f"The connector did not {action} within {self._timeout_s:g} s.\n{place}")
        return future.result()


async def cancel(task: "asyncio.Task[None]") -> None:
    """Cancel a task, and wait until it has finished."""
    task.cancel()
    await asyncio.wait([task])


def _text(value: object) -> str:
    return ",".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
