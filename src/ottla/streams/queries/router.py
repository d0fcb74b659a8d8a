"""Routes a query to a local replica or to another process."""

from collections.abc import Callable, Sequence
from contextlib import aclosing
from typing import Final

from ottla.client.serdes.serde import schema_serde
from ottla.protocol.murmur2 import partition_for_key
from ottla.streams.group.tasks import HostInfo
from ottla.streams.queries.client import QueryClient
from ottla.streams.queries.errors import Unavailable
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.locator import Locator
from ottla.streams.queries.paths import path_of
from ottla.streams.queries.replicas import Replica
from ottla.streams.queries.results import BYTES, decode_result
from ottla.streams.queries.security import QueryAccess
from ottla.streams.settings import StreamsSettings
from ottla.streams.topology.graph import Topology

_STALE_TIMEOUT_MS: Final = 1_000
"""How long an `allow_stale` query waits for one process before trying the next."""


class Router:
    """Looks for a key in the partition that it hashes to, and then in all other partitions.

    The hash is only a first guess, because any producer of an input topic may use a custom partitioner.
    """

    def __init__(
        self,
        topology: Topology,
        settings: StreamsSettings,
        locator: Locator,
        endpoint: HostInfo | None,
        find_replicas: Callable[[str, bool], Sequence[Replica]],
    ) -> None:
        """`endpoint` is this process's address. `find_replicas` is `Runner.replicas`."""
        self._topology = topology
        self._settings = settings
        self._locator = locator
        self._endpoint = endpoint
        self._find_replicas = find_replicas
        self._access = QueryAccess(settings)

    async def answer(self, query: KeyQuery) -> Result:
        """Return the result of a query.

        Raises Unavailable if a partition can't be read right now, and ValueError or TypeError if the query is
        invalid.
        """
        key_format, value_format = query.validate_and_get_serdes(self._topology)
        key = key_format.serialize(query.key_in(key_format)) or b""
        serde = schema_serde(key_format)
        partitions = await self._partitions(query, key if serde is None else key[serde.header_size(key) :])

        timeout_ms = _STALE_TIMEOUT_MS if query.allow_stale else self._settings.request_timeout_ms
        position = set()
        async with aclosing(QueryClient(self._access, BYTES, timeout_ms)) as client:
            for partition in partitions:
                part = query._replace(partition=partition)
                try:
                    result = self.answer_locally(part)
                except Unavailable:
                    endpoints = self._locator.endpoints(query.store, partition, allow_stale=query.allow_stale)
                    others = [endpoint for endpoint in endpoints if endpoint != self._endpoint]
                    if not others:
                        raise
                    data = await client.query_any(others, path_of(part, key_format, local=True))
                    result = decode_result(query, data, value_format)
                position.update(result.position)
                if query.has_key(result):
                    break

        return Result(result.value, sorted(position))

    def answer_locally(self, query: KeyQuery) -> Result:
        """Answer a single-partition query from a local store, without forwarding the query.

        Raises Unavailable if this process has no readable replica of the partition.
        """
        for replica in self._find_replicas(query.store, query.allow_stale):
            if replica.has_partition(query.partition):
                return query.answer(self._topology, replica)
        raise Unavailable(
            f"Partition {query.partition} of {query.store} is moving or being restored, or its process has "
            "no application_server."
        )

    async def _partitions(self, query: KeyQuery, key: bytes) -> list[int]:
        """Return the partitions to read, in the order that they should be tried."""
        count = await self._locator.count_partitions(query.store)
        if query.partition is None:
            first = partition_for_key(bytes(key), count)  # a serde may return a bytearray
            return [*range(first, count), *range(first)]
        if query.partition >= count:
            raise ValueError(
                f"{query.store} has no partition {query.partition}. Its partitions are 0 to {count - 1}."
            )
        return [query.partition]
