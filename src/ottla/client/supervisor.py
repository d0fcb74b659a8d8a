"""Starts, watches and stops several consumers together."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Any, Self

from ottla.client.configuring.arguments import check_ranges
from ottla.client.consumer import Consumer
from ottla.client.consuming.dead_letters import format_safe_error
from ottla.client.consuming.process_exit import end_process
from ottla.client.consuming.processing.stop_signals import handle_stop_signals
from ottla.client.consuming.user_code import Exit, call_in_loop
from ottla.client.core.health import Health
from ottla.client.diagnostics.status_port import GroupMetrics, StatusPort
from ottla.client.runtime.closing import closing
from ottla.client.runtime.error_details import log_failure
from ottla.client.share_consumer import ShareConsumer

AnyConsumer = Consumer[Any, Any] | ShareConsumer[Any, Any]
_WORST_FIRST = ("failed", "hung", "stopped", "stalled", "waiting", "starting", "running")
_log = logging.getLogger("ottla.client")


class Supervisor:
    """Runs a service's consumers together. If one fails or returns, they all stop.

    Call `run` if the consumers are the process's main job. In a web server, use `async with`: the consumers
    run during the block, and if one fails, its error is raised when the block exits.

    Args:
        exit_on_failure: End this process if a consumer fails. If the process handles SIGTERM, as web servers
            do, it receives that signal. Otherwise it exits at once with code 1. The option has no effect in
            pytest's own process. With other test runners, such as unittest, turn it off.
        shutdown_timeout_ms: How long running handlers may take during shutdown before they are cancelled.
        application_server: Address at which to serve `/ready`, `/health` and `/metrics` for all consumers.

    Example:
        ```python
        supervisor = Supervisor()
        supervisor.add(admissions, lambda: admissions.process(admit))
        supervisor.add(scans, lambda: scans.process(examine, dead_letter_topic="scans.failed"))
        await supervisor.run()
        ```
    """

    def __init__(
        self,
        *,
        exit_on_failure: bool = False,
        shutdown_timeout_ms: int = 20_000,
        application_server: str | None = None,
    ) -> None:
        check_ranges(shutdown_timeout_ms=shutdown_timeout_ms)
        self._exit_on_failure = exit_on_failure
        self._shutdown_timeout_s = shutdown_timeout_ms / 1000
        self._work: dict[AnyConsumer, Callable[[], Awaitable[object]]] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._stopped = asyncio.Event()
        self._failure: BaseException | None = None
        self._port = StatusPort(application_server, lambda: self.health, self._metrics)

    def add(self, consumer: AnyConsumer, work: Callable[[], Awaitable[object]]) -> None:
        """Add a consumer, which the supervisor starts and closes.

        Args:
            work: A coroutine function that reads from the consumer. On shutdown, `process` finishes its
                running handlers. If you wrote your own loop, it is cancelled.
        """
        if not isinstance(consumer, Consumer | ShareConsumer) or not callable(work):
            raise TypeError("Pass a consumer from ottla.client, and `lambda: consumer.process(handler)`.")
        if self._tasks or consumer in self._work:
            raise RuntimeError("Add each consumer once, before the supervisor starts.")
        self._work[consumer] = work

    @property
    def health(self) -> Health:
        """The worst health status among the consumers."""
        if isinstance(self._failure, Exception):
            return Health("failed", format_safe_error(self._failure))
        healths = [consumer.health for consumer in self._work] or [Health("starting")]
        return min(healths, key=lambda health: _WORST_FIRST.index(health.status))

    def _metrics(self) -> list[GroupMetrics]:
        return [(consumer._settings.group_id, consumer.metrics()) for consumer in self._work]  # noqa: SLF001

    async def run(self) -> None:
        """Run the consumers until `stop`, SIGINT or SIGTERM. Raises the first consumer error."""
        with handle_stop_signals(self.stop, asyncio.get_running_loop()):
            self._exit_on_failure = False  # the error that we raise already ends the process
            async with self:
                await self._stopped.wait()

    def stop(self) -> None:
        """Start a graceful shutdown: each consumer finishes its running handlers, and then closes."""
        self._stopped.set()

    async def __aenter__(self) -> Self:
        if self._tasks or not self._work:
            raise RuntimeError(
                "A supervisor can only run once, and needs a consumer. Create a supervisor and call `add`."
            )

        try:
            async with self._port.starting():
                for consumer in self._work:
                    await consumer.start()
        except BaseException:
            await asyncio.gather(*(consumer.close() for consumer in self._work))
            raise

        self._tasks = [asyncio.create_task(self._supervise(consumer)) for consumer in self._work]
        return self

    async def __aexit__(self, *error: object) -> None:
        self.stop()

        async with closing(self._port.close):
            await asyncio.gather(*self._tasks)
        if self._failure is not None:
            raise self._failure

    async def _supervise(self, consumer: AnyConsumer) -> None:
        working = asyncio.create_task(self._stop_after(self._work[consumer]))
        try:
            await self._stopped.wait()
            consumer.stop()
            if consumer._state.is_active:  # noqa: SLF001  # a property would be public
                await asyncio.wait([working], timeout=self._shutdown_timeout_s)
        finally:
            working.cancel()  # has no effect on a finished task
            await asyncio.wait([working])
            await self._stop_after(consumer.close)

    async def _stop_after(self, work: Callable[[], Awaitable[object]]) -> None:
        """Run `work`, remember its error, and stop all consumers."""
        try:
            await call_in_loop(work)
        except Exit as carrier:
            self._fail(carrier.error)
        except Exception as error:  # noqa: BLE001  # re-raised when the `async with` block exits
            message = "Stopping all consumers because one of them failed: %s"
            log_failure(_log, error, message, format_safe_error(error), level=logging.ERROR)
            self._fail(error)
        self.stop()

    def _fail(self, error: BaseException) -> None:
        self._failure = self._failure or error
        if self._exit_on_failure and not self._stopped.is_set():
            end_process()
