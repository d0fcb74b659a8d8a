"""Answers queries over HTTP: `GET /word-counts/hello` returns the value of a key as JSON."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from ottla.client.serde import Serde
from ottla.streams.group.tasks import Endpoint
from ottla.streams.queries.errors import QueryFailed
from ottla.streams.queries.paths import read_flag, read_key, read_query
from ottla.streams.queries.results import BYTES, JSON, encode_result, result_as_json
from ottla.streams.queries.retries import retry
from ottla.streams.queries.router import Router
from ottla.streams.settings import StreamsSettings, UnusableSetting
from ottla.streams.state.key_value import KeyValueStore, log_nothing
from ottla.streams.state.sessions import SessionStore
from ottla.streams.state.storage import MemoryStorage
from ottla.streams.state.versions import VersionedStore
from ottla.streams.state.windows import WindowStore
from ottla.streams.topology import Topology

if TYPE_CHECKING:
    from aiohttp.web import Request, Response

_RETRY_MS: Final = 1_000
"""How long a request waits for a task or a position. The client then retries, maybe at another process."""
_URL_BYTES_MAX: Final = 2**18
"""Enough for a position with thousands of partitions."""
_QUERIED = (KeyValueStore, VersionedStore, WindowStore, SessionStore)


def table_formats(topology: Topology) -> dict[str, tuple[Serde[Any], Serde[Any]]]:
    """Return the serdes for keys and values of each table that can be queried, by name."""
    # The formats are attributes of the stores, so create empty ones.
    empty = {name: store.create(MemoryStorage(), log_nothing) for name, store in topology.stores.items()}
    return {name: store.formats for name, store in empty.items() if isinstance(store, _QUERIED)}


class QueryServer:
    """Answers queries for all keys. Its router asks other processes for those that this one lacks."""

    def __init__(
        self, topology: Topology, settings: StreamsSettings, endpoint: Endpoint, router: Router
    ) -> None:
        self._endpoint, self._router, self._timeout_ms = endpoint, router, settings.default_api_timeout_ms
        self._topology, self._formats = topology, table_formats(topology)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Listen at the endpoint. Raises UnusableSetting."""
        from aiohttp import web

        application = web.Application()
        application.router.add_get("/{store}/{key:[^/]*}", self._answer)  # the default refuses braces
        # A request can wait long for another process. It must neither outlive its client nor delay a stop.
        runner = web.AppRunner(
            application,
            access_log=None,
            max_line_size=_URL_BYTES_MAX,
            handler_cancellation=True,
            shutdown_timeout=1,
        )
        await runner.setup()
        try:
            try:
                await web.TCPSite(runner, self._endpoint.host, self._endpoint.port).start()
            except OSError as error:
                text = f"Queries can't be answered: {error.strerror}. Choose another application_server."
                raise UnusableSetting(text) from None
            yield
        finally:
            await runner.cleanup()

    async def _answer(self, request: "Request") -> "Response":
        from aiohttp import web

        name = request.match_info["store"]
        if name not in self._formats:
            raise web.HTTPNotFound(text=f"There is no table {name}.\n")
        key_format, value_format = self._formats[name]
        try:
            key = read_key(key_format, request.rel_url.raw_path)
        except (TypeError, ValueError) as error:
            raise web.HTTPBadRequest(text=f"This is not a key of {name}: {error}\n") from None
        try:
            query = read_query(self._topology, name, key, request.query)
            with_position = read_flag(request.query, "with_position")
            if not read_flag(request.query, "local"):
                result = await retry(partial(self._router.answer, query), self._timeout_ms, _RETRY_MS)
            elif query.partition is None:
                raise web.HTTPBadRequest(text="A query with local=true needs a partition.\n")
            else:
                result = self._router.answer_here(query)
        except ValueError as error:
            raise web.HTTPBadRequest(text=f"{error}\n") from None
        except QueryFailed as error:
            raise web.HTTPServiceUnavailable(text=f"{error}\n", headers={"Retry-After": "1"}) from None
        if request.headers.get("Accept") == BYTES:
            return web.Response(body=encode_result(query, result, value_format), content_type=BYTES)
        if result.value is None and not with_position:
            raise web.HTTPNotFound(text="null\n", content_type=JSON)
        return web.Response(
            body=result_as_json(query, result, value_format, with_position=with_position), content_type=JSON
        )
