"""Serves a consumer's `/ready`, `/health` and `/metrics` endpoints at its `application_server`."""

import asyncio
import logging
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager
from http import HTTPStatus

from ottla.client.core.health import Health
from ottla.client.core.settings import read_address
from ottla.client.runtime.background import Background
from ottla.host.process_metrics import process_families
from ottla.metrics.prometheus import CONTENT_TYPE, Family, Labels, counter, gauge, lines
from ottla.metrics.sensors import MetricName
from ottla.net.listening import bind_hosts, stop_listening
from ottla.net.probes.connections import HEAD_BYTES_MAX, ProbeConnections
from ottla.net.probes.http import Response, text_response

GroupMetrics = tuple[str | None, Mapping[MetricName, float]]
"""A consumer's `group_id`, paired with its metrics."""
_log = logging.getLogger("ottla.client")


class StatusPort:
    """The HTTP status endpoint for one consumer, or for all of a supervisor's consumers."""

    def __init__(
        self, address: str | None, health: Callable[[], Health], metrics: Callable[[], Iterable[GroupMetrics]]
    ) -> None:
        """Create an endpoint, which is disabled if `address` is None.

        Raises ValueError if the address is invalid.
        """
        self._address = (
            None if address is None else read_address("application_server", address, "localhost:8080")
        )
        self._health = health
        self._metrics = metrics
        self._background = Background(lambda error: _log.error("A probe request failed", exc_info=error))
        self._server: asyncio.Server | None = None

    @asynccontextmanager
    async def starting(self) -> AsyncIterator[None]:
        """Start listening when the block is entered, and stop if the block fails. Raises OSError."""
        try:
            if self._address is not None:
                await self._listen(*self._address)
            yield
        except BaseException:
            await self.close()
            raise

    async def _listen(self, host: str, port: int) -> None:
        pages = {"/metrics": self._get_metrics, "/health": self._get_health, "/ready": self._get_ready}
        connections = ProbeConnections(host, self._background.start, pages)
        try:
            self._server = await asyncio.start_server(
                connections.accept, bind_hosts(host), port, limit=HEAD_BYTES_MAX
            )
        except OSError as error:
            text = f"Can't listen on {host}:{port}: {error.strerror}. Choose another application_server."
            raise OSError(error.errno, text) from None

    async def close(self) -> None:
        if self._server is not None:
            await stop_listening(self._server)
            self._server = None
        await self._background.stop()

    async def _get_ready(self) -> Response:
        health = self._health()
        return _probe_response(health, is_good=health.is_ready)

    async def _get_health(self) -> Response:
        health = self._health()
        return _probe_response(health, is_good=health.is_alive)

    async def _get_metrics(self) -> Response:
        text = "".join(lines([*_metric_families(list(self._metrics())), *process_families()]))
        return Response(HTTPStatus.OK, [text.encode()], CONTENT_TYPE)


def _probe_response(health: Health, *, is_good: bool) -> Response:
    status = HTTPStatus.OK if is_good else HTTPStatus.SERVICE_UNAVAILABLE
    return text_response(status, health.status)  # omit the reason, which could reveal a topic name


def _metric_families(consumers: list[GroupMetrics]) -> Iterator[Family]:
    samples = defaultdict[tuple[str, str], list[tuple[Labels, float]]](list)
    for index, (group_id, values) in enumerate(consumers):
        consumer_labels = {"group_id": group_id, "consumer": str(index) if len(consumers) > 1 else None}
        for (name, group, _, node), value in values.items():
            labels = {
                key: text for key, text in (consumer_labels | {"node_id": node}).items() if text is not None
            }
            samples[group, name].append((labels, value))

    for (group, name), family_samples in sorted(samples.items()):
        family = counter if name.endswith("-total") else gauge
        yield family(f"kafka_{group}_{name}".replace("-", "_"), f"{name} of {group}.", family_samples)
