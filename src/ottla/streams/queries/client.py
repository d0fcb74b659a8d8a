"""Sends queries to other processes over HTTP."""

from collections.abc import Sequence
from contextlib import aclosing
from http import HTTPStatus
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.client.topic import Topic
from ottla.protocol.errors import GroupNotFound
from ottla.streams.group.tasks import HostInfo
from ottla.streams.queries.errors import QueryFailed, Unavailable
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.paths import path_of
from ottla.streams.queries.results import BYTES, NO_VALUE, decode_result
from ottla.streams.queries.retries import retry
from ottla.streams.queries.security import QueryAccess
from ottla.streams.settings import StreamsSettings
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.subjects import changelog_of
from ottla.web.http_client import PeerUnreachable

_REJECTION_STATUSES: Final = (
    HTTPStatus.BAD_REQUEST,
    HTTPStatus.UNAUTHORIZED,
    HTTPStatus.FORBIDDEN,
    HTTPStatus.NOT_FOUND,
)
_ROUTED_STALE_TIMEOUT_MS: Final = 3_000
"""The timeout for an `allow_stale` query that the receiving process may have to forward."""


class QueryClient:
    """Holds the HTTP connections that a single query uses."""

    def __init__(self, access: QueryAccess, content_type: str, timeout_ms: int) -> None:
        """`timeout_ms` applies to each request."""
        self._access = access
        self._peers = access.new_http_client()
        self._content_type = content_type
        self._timeout_s = timeout_ms / 1000
        self._unreachable: set[HostInfo] = set()

    async def query_any(self, endpoints: Sequence[HostInfo], path: str) -> bytes:
        """Try the processes in order until one responds. Previously unreachable processes come last.

        Raises Unavailable if no process can supply the result, and QueryFailed if a process rejects the
        query.
        """
        reasons = []
        for endpoint in sorted(endpoints, key=self._unreachable.__contains__):
            try:
                return await self._ask(endpoint, path)
            except Unavailable as error:
                reasons.append(str(error))
        raise Unavailable(" ".join(dict.fromkeys(reasons)) or "No process is running the application.")

    async def aclose(self) -> None:
        await self._peers.aclose()

    async def _ask(self, endpoint: HostInfo, path: str) -> bytes:
        url = self._access.url_of(endpoint)
        try:
            headers = {"Accept": self._content_type, **await self._access.authorization()}
            response = await self._peers.call("GET", url, path, timeout_s=self._timeout_s, headers=headers)
        except PeerUnreachable as error:
            self._unreachable.add(endpoint)
            raise Unavailable(str(error)) from None

        if response.status == HTTPStatus.OK or response.body == NO_VALUE:
            return response.body
        raise (QueryFailed if response.status in _REJECTION_STATUSES else Unavailable)(response.error_message)


async def query_application(topology: Topology, settings: StreamsSettings, query: KeyQuery) -> Result:
    """Query an application that is running elsewhere. Raises QueryFailed."""
    changelog = changelog_of(topology.application_id, topology.stores[query.store])
    await Topic(changelog.name, key=changelog.key).register()  # keys may embed their schema id
    key_format, value_format = query.validate_and_get_serdes(topology)
    path = path_of(query, key_format)
    data = await fetch(settings, topology.application_id, path, BYTES, allow_stale=query.allow_stale)
    return decode_result(query, data, value_format)


async def fetch(
    settings: StreamsSettings,
    application_id: str,
    path: str,
    content_type: str,
    *,
    allow_stale: bool,
    waits_for_start: bool = True,
) -> bytes:
    """Send a query to any process, which forwards it if needed, and return the response.

    If no process is running, retry until the timeout, or fail immediately if `waits_for_start` is false.
    Raises QueryFailed.
    """
    cluster = Cluster(settings.addresses, settings)
    client = QueryClient(
        QueryAccess(settings),
        content_type,
        _ROUTED_STALE_TIMEOUT_MS if allow_stale else settings.request_timeout_ms,
    )

    async def attempt() -> bytes:
        try:
            members = (await cluster.call(describe_streams_group(application_id))).members
        except GroupNotFound:  # the application has never run, or was reset
            members = []

        endpoints = [HostInfo(*member.endpoint) for member in members if member.endpoint is not None]
        if not members and not waits_for_start:
            raise QueryFailed(f"{application_id} is not running. Start it and try again.")
        if members and not endpoints:
            raise QueryFailed(
                f"{application_id} does not serve queries. Set application_server, for example to "
                "'localhost:8080'."
            )
        return await client.query_any(endpoints, path)

    try:
        async with aclosing(client):
            return await retry(attempt, settings.default_api_timeout_ms)
    finally:
        await cluster.close()
