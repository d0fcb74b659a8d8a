"""Serves queries over HTTP. For example, `GET /word-counts/hello` returns a key's value as JSON."""

from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from http import HTTPStatus
from typing import Any, Final

from ottla.client.core.health import Health
from ottla.client.serdes.serde import Serde
from ottla.config.config_exception import ConfigException
from ottla.metrics.sensors import MetricName
from ottla.protocol.authorization import Operation
from ottla.streams.group.tasks import HostInfo
from ottla.streams.queries.errors import QueryFailed
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.metrics import families
from ottla.streams.queries.paths import read_flag, read_key, read_query
from ottla.streams.queries.results import BYTES, NO_VALUE, encode_result, result_as_json
from ottla.streams.queries.retries import retry
from ottla.streams.queries.router import Router
from ottla.streams.queries.security import query_service
from ottla.streams.settings import StreamsSettings, UnusableSetting
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.key_value import KeyValueStore, log_nothing
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.versions import VersionedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.topology.graph import Topology
from ottla.web.errors import HttpError, unavailable
from ottla.web.listeners import ListenFailed
from ottla.web.messages import Request, Response
from ottla.web.metrics import metrics_response
from ottla.web.routes import Route

_RETRY_MS: Final = 1_000
"""How long a request waits for a task or a position. After that the client retries, possibly against another
process."""
_QUERIED = (KeyValueStore, VersionedStore, WindowStore, SessionStore)


def table_formats(topology: Topology) -> dict[str, tuple[Serde[Any], Serde[Any]]]:
    """Return the key and value serdes of each queryable table, by name."""
    # The serdes are attributes of the stores, so create empty stores to read them from.
    empty = {name: store.create(MemoryStorage(), log_nothing) for name, store in topology.stores.items()}
    return {name: store.formats for name, store in empty.items() if isinstance(store, _QUERIED)}


class QueryServer:
    """Serves queries for any key, relying on the router to reach keys that other processes own."""

    def __init__(
        self,
        topology: Topology,
        settings: StreamsSettings,
        endpoint: HostInfo,
        router: Router,
        metrics: Callable[[], dict[MetricName, float]],
        health: Callable[[], Health],
    ) -> None:
        self._health = health
        self._metrics = metrics
        self._endpoint = endpoint
        self._router = router
        self._settings = settings
        self._topology = topology
        self._formats = table_formats(topology)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Listen on the endpoint for the duration of the block. Raises UnusableSetting."""
        from ottla.web.server import serve_http  # imports aiohttp

        service = query_service(self._settings, self._endpoint)
        routes = [
            Route("GET", "/{store}/{key}", self._respond),
            Route("GET", "/metrics", self._get_metrics),
            Route("GET", "/ready", self._get_ready, is_public=True),
            Route("GET", "/health", self._get_health, is_public=True),
        ]

        async with AsyncExitStack() as stack:
            try:
                await stack.enter_async_context(serve_http(service, routes))
            except ConfigException as error:
                advice = " Choose another application_server." if isinstance(error, ListenFailed) else ""
                raise UnusableSetting(f"Queries can't be answered. {error}{advice}") from None
            yield

    async def _get_ready(self, _request: Request) -> Response:
        health = self._health()
        return _probe_response(health, is_good=health.is_ready)

    async def _get_health(self, _request: Request) -> Response:
        health = self._health()
        return _probe_response(health, is_good=health.is_alive)

    async def _get_metrics(self, request: Request) -> Response:
        await request.user.require(Operation.DESCRIBE, None)  # metrics contain topic names
        return metrics_response(families(self._topology.application_id, self._metrics()))

    async def _respond(self, request: Request) -> Response:
        name = request.parts["store"]
        parameters = dict(request.parameters)
        if name not in self._formats:
            raise HttpError(HTTPStatus.NOT_FOUND, f"There is no table {name}.")

        # Require read access to the changelog topic, since it holds the same data.
        await request.user.require(Operation.READ, self._topology.changelog(name))
        key_format, value_format = self._formats[name]
        try:
            key = read_key(key_format, request.raw_path.split("/")[2])
        except (TypeError, ValueError) as error:
            raise HttpError(HTTPStatus.BAD_REQUEST, f"This is not a valid key for {name}: {error}") from None

        try:
            query = read_query(self._topology, name, key, parameters)
            with_position = read_flag(parameters, "with_position")
            result = await self._answer(query, is_local=read_flag(parameters, "local"))
        except ValueError as error:
            raise HttpError(HTTPStatus.BAD_REQUEST, str(error)) from None
        except QueryFailed as error:
            raise unavailable(str(error)) from None

        if request.headers.get("Accept") == BYTES:
            return Response(HTTPStatus.OK, encode_result(query, result, value_format), BYTES)
        if result.value is None and not with_position:
            return Response(HTTPStatus.NOT_FOUND, NO_VALUE)
        return Response(
            HTTPStatus.OK, result_as_json(query, result, value_format, with_position=with_position)
        )

    async def _answer(self, query: KeyQuery, *, is_local: bool) -> Result:
        if not is_local:
            timeout_ms = self._settings.default_api_timeout_ms
            return await retry(partial(self._router.answer, query), timeout_ms, _RETRY_MS)
        if query.partition is None:
            raise ValueError("A query with local=true needs a partition.")
        return self._router.answer_locally(query)


def _probe_response(health: Health, *, is_good: bool) -> Response:
    status = HTTPStatus.OK if is_good else HTTPStatus.SERVICE_UNAVAILABLE
    # Omit the reason, which may name a topic.
    return Response(status, f"{health.status}\n".encode(), "text/plain")
