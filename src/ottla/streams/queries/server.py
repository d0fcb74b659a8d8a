"""Answers queries over HTTP: `GET /word-counts/hello` returns the value of a key as JSON."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any

import msgspec

from ottla.client.serde import Serde
from ottla.streams.group.tasks import Endpoint, TaskId
from ottla.streams.queries.key_query import KeyQuery
from ottla.streams.queries.locator import KeyLocator
from ottla.streams.queries.paths import read_key, read_query
from ottla.streams.queries.positions import CHECK_INTERVAL_S, check_bound
from ottla.streams.settings import UnusableSetting
from ottla.streams.state.key_value import KeyValueStore, log_nothing
from ottla.streams.state.sessions import SessionStore
from ottla.streams.state.storage import MemoryStorage
from ottla.streams.state.versions import VersionedStore
from ottla.streams.state.windows import WindowStore
from ottla.streams.task import Task
from ottla.streams.topology import Topology

if TYPE_CHECKING:
    from aiohttp.web import Request, Response

BYTES = "application/octet-stream"
_WAIT_S = 1
"""How long a request waits for the position in `after`. The client then retries, maybe at another process."""
_QUERIED = (KeyValueStore, VersionedStore, WindowStore, SessionStore)


def table_formats(topology: Topology) -> dict[str, tuple[Serde[Any], Serde[Any]]]:
    """Return the serdes for keys and values of each table that can be queried, by name."""
    # The formats are attributes of the stores, so create empty ones.
    empty = {name: store.create(MemoryStorage(), log_nothing) for name, store in topology.stores.items()}
    return {name: store.formats for name, store in empty.items() if isinstance(store, _QUERIED)}


class QueryServer:
    """Answers queries for keys of this process, and redirects others to the process that has the key."""

    def __init__(
        self,
        topology: Topology,
        endpoint: Endpoint,
        locator: KeyLocator,
        find_task: Callable[[TaskId], Task | None],
    ) -> None:
        """`find_task` returns None if this process does not run the task."""
        self._endpoint, self._locator, self._find_task = endpoint, locator, find_task
        self._topology, self._formats = topology, table_formats(topology)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Listen at the endpoint. Raises UnusableSetting."""
        from aiohttp import web

        application = web.Application()
        application.router.add_get("/{store}/{key}", self._answer)
        runner = web.AppRunner(application, access_log=None)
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
        location = await self._locator.find(name, key_format.serialize(key) or b"")
        if location.endpoint is not None and location.endpoint != self._endpoint:
            raise web.HTTPTemporaryRedirect(f"{location.endpoint.url}{request.rel_url}")
        has_windows = self._topology.stores[name].retention_ms is not None
        try:
            query = read_query(name, key, request.query, has_windows=has_windows)
            if query.after is not None:
                check_bound(self._topology, name, query.after)
            found = query.answer(await self._wait_for_task(location.task, query))
        except ValueError as error:
            raise web.HTTPBadRequest(text=f"{error}\n") from None
        if found is None:
            raise web.HTTPNotFound(text="null\n", content_type="application/json")
        if request.headers.get("Accept") == BYTES:
            return web.Response(body=_as_bytes(query, found, value_format), content_type=BYTES)
        return web.Response(body=_as_json(query, found), content_type="application/json")

    async def _wait_for_task(self, id_: TaskId, query: KeyQuery) -> Task:
        """Return the task when it can answer the query. Raises HTTPServiceUnavailable."""
        from aiohttp import web

        now_s = asyncio.get_running_loop().time
        ends_s = now_s() + _WAIT_S
        while True:
            task = self._find_task(id_)
            reason = (
                f"Task {id_} is moving to another process." if task is None else query.reason_to_wait(task)
            )
            if task is None or (reason is not None and now_s() >= ends_s):
                raise web.HTTPServiceUnavailable(text=f"{reason} Try again.\n", headers={"Retry-After": "1"})
            if reason is None:
                return task
            await asyncio.sleep(CHECK_INTERVAL_S)


def _as_bytes(query: KeyQuery, found: Any, format_: Serde[Any]) -> bytes | None:
    if query.period_ms is None:
        return format_.serialize(found)
    return msgspec.msgpack.encode(
        [(start, end, format_.serialize(value)) for (_, start, end), value in found]
    )


def _as_json(query: KeyQuery, found: Any) -> bytes:
    if query.period_ms is not None:
        found = [{"start_ms": start, "end_ms": end, "value": value} for (_, start, end), value in found]
    return msgspec.json.encode(found) + b"\n"
