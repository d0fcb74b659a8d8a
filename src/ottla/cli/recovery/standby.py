"""Runs a standby for `ottla standby run`, and stops it when it is promoted."""

import asyncio
import os
from collections.abc import Sequence
from contextlib import AsyncExitStack, ExitStack, suppress
from http import HTTPStatus
from typing import Final

import click

from ottla.backup.repository.points import format_point_time
from ottla.backup.restoring.node import STAGING, NodeToRestore
from ottla.backup.restoring.standby import AGE_MAX_MS, Standby
from ottla.cli.terminal.output import progress_bar
from ottla.client.runtime.ports import wall_ms
from ottla.host.health_socket import serve_health_checks
from ottla.metrics.prometheus import gauge
from ottla.server.node.storage.directory_locks import DirectoryLocks
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.system.stop_signals import on_stop_signal
from ottla.web.errors import HttpError
from ottla.web.listeners import Listener
from ottla.web.messages import Request, Response
from ottla.web.metrics import metrics_response
from ottla.web.routes import Route
from ottla.web.server import serve_http
from ottla.web.service import Service

_PROMOTION: Final = f"{STAGING}/promote"
"""A restore creates this file to ask the standby that holds the directory locks to stop."""
_CHECK_INTERVAL_S: Final = 0.1
_STOP_WITHIN_S: Final = 60


class _Status:
    """Serves a standby's metrics and health checks."""

    def __init__(self, standby: Standby) -> None:
        self._standby = standby
        self._started_ms = wall_ms()

    def routes(self) -> list[Route]:
        """Return the same routes that a node serves, so that the same probes and scrape configs work."""
        handlers = {"/metrics": self._get_metrics, "/health": self._get_health, "/ready": self._get_ready}
        return [Route("GET", path, handler) for path, handler in handlers.items()]

    async def problem(self) -> str | None:
        return self._standby.problem()

    def _age_ms(self) -> int:
        return wall_ms() - (self._standby.point.point_ms if self._standby.point else self._started_ms)

    async def _get_metrics(self, _: Request) -> Response:
        is_ready = self._standby.problem() is None
        age_max_s = AGE_MAX_MS / 1000
        return metrics_response(
            [
                gauge("ottla_standby_ready", "1 while the standby can be promoted.", is_ready),
                gauge(
                    "ottla_standby_age_seconds",
                    "The age of the standby's restore point.",
                    self._age_ms() / 1000,
                ),
                gauge(
                    "ottla_standby_age_max_seconds",
                    "The age at which the standby is considered behind.",
                    age_max_s,
                ),
            ]
        )

    async def _get_health(self, _: Request) -> Response:
        return Response(HTTPStatus.OK, b"alive\n", "text/plain")

    async def _get_ready(self, _: Request) -> Response:
        if problem := await self.problem():
            raise HttpError(HTTPStatus.SERVICE_UNAVAILABLE, problem)
        return Response(HTTPStatus.OK, b"ready\n", "text/plain")


async def follow(standby: Standby, node: NodeToRestore, metrics: Listener | None) -> None:
    """Run a standby until it is stopped by a signal or a promotion. `node` is its first node."""
    directory = node.config.metadata_log_dir
    status = _Status(standby)
    with suppress(FileNotFoundError):
        os.remove(f"{directory}/{_PROMOTION}")

    async with AsyncExitStack() as stack:
        if metrics is not None:
            service = Service(name="The standby's metrics", listeners=[metrics])
            await stack.enter_async_context(serve_http(service, status.routes()))
        await stack.enter_async_context(serve_health_checks(status.problem))

        until_first_point = stack.enter_context(ExitStack())
        running = asyncio.create_task(standby.run(until_first_point.enter_context(progress_bar("Copying"))))
        on_stop_signal(lambda _: running.cancel())

        has_point = False
        while not (await asyncio.wait([running], timeout=_CHECK_INTERVAL_S))[0]:
            if standby.point and not has_point:
                has_point = True
                until_first_point.close()
                time = format_point_time(standby.point.point_ms)
                click.echo(
                    f"The standby is up to date as of {time}. Following the backup. Press Ctrl+C to stop."
                )
            if os.path.exists(f"{directory}/{_PROMOTION}") and not running.cancelling():
                click.echo("The standby is stopping for promotion.")
                running.cancel()

    if not running.cancelled():
        running.result()
    await standby.close()


def lock(nodes: Sequence[NodeToRestore]) -> DirectoryLocks:
    """Create and lock the nodes' directories, raising StorageError or OSError on failure."""
    directories = [directory for node in nodes for directory in node.directories]
    for directory in directories:
        nodes[0].disk.make_dir(directory)
    return DirectoryLocks(directories)


async def lock_for_restore(nodes: Sequence[NodeToRestore]) -> DirectoryLocks:
    """Lock the nodes' directories, first asking any standby that holds them to stop.

    Raises StorageError or OSError on failure.
    """
    directory = nodes[0].config.metadata_log_dir
    deadline_s = asyncio.get_running_loop().time() + _STOP_WITHIN_S
    while True:
        try:
            return lock(nodes)
        except StorageError:
            if not os.path.isdir(f"{directory}/{STAGING}") or asyncio.get_running_loop().time() > deadline_s:
                raise
        os.close(os.open(f"{directory}/{_PROMOTION}", os.O_CREAT, 0o644))
        await asyncio.sleep(_CHECK_INTERVAL_S)
