"""Gets the value of a key from the process that has it."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final
from urllib.parse import quote

from msgspec import msgpack

from ottla.client.cluster import Cluster
from ottla.client.serde import Serde
from ottla.link.admin.streams_groups import describe_streams_group
from ottla.streams.dsl import Table
from ottla.streams.group.tasks import Endpoint
from ottla.streams.queries.errors import QueryFailed
from ottla.streams.queries.key_query import KeyQuery
from ottla.streams.queries.locator import Instance
from ottla.streams.queries.paths import path_of
from ottla.streams.queries.positions import CHECK_INTERVAL_S, check_bound
from ottla.streams.queries.server import BYTES
from ottla.streams.settings import StreamsSettings
from ottla.streams.state.window_keys import SessionSerde, Windowed, WindowSerde, check_has_window
from ottla.streams.subjects import register_store
from ottla.streams.topology import Topology
from ottla.streams.types import require_serde

_PAUSE_S: Final = 0.1
_FOUND, _BAD_REQUEST, _NOT_FOUND = 200, 400, 404
_ELSEWHERE: Final = "Neither this process nor one with an application_server has the key."


async def look_up(
    table: Table[Any, Any],
    query: KeyQuery,
    topology: Topology,
    settings: StreamsSettings,
    own: Instance | None,
) -> Any:
    """Return the result of a query from the process that has its key.

    `own` is this process if it runs the application. Raises QueryFailed after `default_api_timeout_ms`.
    """
    key_format, value_format = _plain_key_format(table, query), require_serde(table.step.value, table.store)
    register_store(topology.application_id, topology.stores[query.store])  # keys can have a schema id
    if query.after is not None:
        check_bound(topology, query.store, query.after)
    path, locator = path_of(query, key_format), None if own is None else own.locator
    if own is None or locator is None:
        cluster = Cluster(settings.addresses, settings)
        try:
            find_any = partial(_any_endpoint, cluster, topology.application_id)
            return _decode(query, await _fetch(find_any, path, settings), value_format)
        finally:
            await cluster.close()
    locate = partial(locator.find, query.store, key_format.serialize(query.plain_key) or b"")

    async def find() -> Endpoint | None:
        return (await locate()).endpoint

    now_s, timeout_s = asyncio.get_running_loop().time, settings.default_api_timeout_ms / 1000
    ends_s = now_s() + timeout_s
    while True:
        id_, endpoint = await locate()
        task = own.find_task(id_)
        if task is None and endpoint is not None:
            return _decode(query, await _fetch(find, path, settings), value_format)
        reason = _ELSEWHERE if task is None else query.reason_to_wait(task)
        if task is not None and reason is None:
            return query.answer(task)
        if now_s() >= ends_s:
            raise QueryFailed(f"No value for {path} within {timeout_s:g} s: {reason}")
        await asyncio.sleep(CHECK_INTERVAL_S)


def _plain_key_format(table: Table[Any, Any], query: KeyQuery) -> Serde[Any]:
    """Return the format of keys without their window. Raises TypeError if the query lacks a window."""
    format_ = require_serde(table.step.key, table.store)
    if not isinstance(format_, WindowSerde | SessionSerde):
        return format_
    if query.period_ms is None:
        check_has_window(query.key)
    return format_.key


def _decode(query: KeyQuery, data: bytes | None, format_: Serde[Any]) -> Any:
    if data is None:
        return None
    if query.period_ms is None:
        return format_.deserialize(data)
    windows = msgpack.decode(data)
    return [(Windowed(query.key, start, end), format_.deserialize(value)) for start, end, value in windows]


async def fetch_json(settings: StreamsSettings, application_id: str, table: str, key: str) -> str:
    """Return the value of a key as JSON, or `null`. Raises QueryFailed."""
    cluster = Cluster(settings.addresses, settings)

    async def find() -> Endpoint:
        endpoint = await _any_endpoint(cluster, application_id)
        if endpoint is None:
            raise QueryFailed(f"{application_id} does not run. Start it, and try again.")
        return endpoint

    try:
        path = f"/{quote(table, safe='')}/{quote(key, safe='')}"
        value = await _fetch(find, path, settings, "application/json")
    finally:
        await cluster.close()
    return "null\n" if value is None else value.decode()


async def _any_endpoint(cluster: Cluster, application_id: str) -> Endpoint | None:
    """Return the address of any process, which redirects queries to the others. None if no process runs.

    Raises QueryFailed if the processes don't answer queries.
    """
    members = (await cluster.call(describe_streams_group(application_id))).members
    endpoints = [Endpoint(*each.endpoint) for each in members if each.endpoint is not None]
    if members and not endpoints:
        raise QueryFailed(
            f"{application_id} answers no queries. Set application_server, for example to 'localhost:8080'."
        )
    return next(iter(endpoints), None)


async def _fetch(
    find: Callable[[], Awaitable[Endpoint | None]],
    path: str,
    settings: StreamsSettings,
    content_type: str = BYTES,
) -> bytes | None:
    """Return the bytes of a value, or None. Retry while the key moves to another process.

    `find` returns the address of the process to ask.
    """
    from aiohttp import ClientError, ClientSession
    from yarl import URL

    reason = "No process runs the application."
    timeout_s = settings.default_api_timeout_ms / 1000
    try:
        async with asyncio.timeout(timeout_s), ClientSession(headers={"Accept": content_type}) as session:
            while True:
                endpoint = await find()
                if endpoint is not None:
                    try:
                        async with session.get(URL(endpoint.url + path, encoded=True)) as response:
                            if response.status == _FOUND:
                                value: bytes = await response.read()
                                return value
                            if response.status == _NOT_FOUND and response.content_type == "application/json":
                                return None
                            reason = (await response.text()).strip()
                            if response.status in (_BAD_REQUEST, _NOT_FOUND):
                                raise QueryFailed(reason)
                    except ClientError as error:
                        reason = str(error)
                await asyncio.sleep(_PAUSE_S)
    except TimeoutError:
        raise QueryFailed(f"No value for {path} within {timeout_s:g} s: {reason}") from None
