"""A node's responses to `/metrics`, `/health` and `/ready`."""

from collections.abc import Callable
from http import HTTPStatus
from typing import TYPE_CHECKING

from ottla.metrics.prometheus import CONTENT_TYPE
from ottla.net.probes.connections import ProbeConnections
from ottla.net.probes.http import Response, text_response
from ottla.server.runtime.loop.tasks import Tasks

if TYPE_CHECKING:
    from ottla.server.node.monitoring.scrapes import Scrapes


class MetricsEndpoint:
    """Serves the pages at `ottla.metrics.listener`."""

    def __init__(
        self,
        host: str,
        tasks: Tasks,
        reason_not_ready: Callable[[], str | None],
        new_scrapes: Callable[[], "Scrapes"],
    ) -> None:
        """`new_scrapes` is called when metrics are first requested."""
        self._reason_not_ready = reason_not_ready
        self._new_scrapes = new_scrapes
        self._scrapes: Scrapes | None = None
        pages = {"/metrics": self._metrics, "/health": self._health, "/ready": self._ready}
        self.accept = ProbeConnections(host, tasks.start_for_client, pages).accept

    async def _health(self) -> Response:
        return text_response(HTTPStatus.OK, "The node is running.")

    async def _ready(self) -> Response:
        reason = self._reason_not_ready()
        status = HTTPStatus.OK if reason is None else HTTPStatus.SERVICE_UNAVAILABLE
        return text_response(status, reason or "The node is ready.")

    async def _metrics(self) -> Response:
        if self._scrapes is None:
            self._scrapes = self._new_scrapes()

        body = await self._scrapes.next_body()
        if body is None:
            text = "The metrics can't be collected. See the node's log for the reason."
            return text_response(HTTPStatus.INTERNAL_SERVER_ERROR, text)
        return Response(HTTPStatus.OK, body, CONTENT_TYPE)
