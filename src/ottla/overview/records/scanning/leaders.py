"""Sends requests to a topic's leaders, so that a failed broker only affects its own partitions."""

import asyncio
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final, Self

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import FoundOffset, list_offsets
from ottla.client.core.call import Node, error_code, raise_error
from ottla.client.core.cluster_view import NO_LEADER, TopicView
from ottla.net.channel import Disconnected
from ottla.overview.findings import NotFound
from ottla.overview.text import Text
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import PartitionData

_CONNECTION: Final = "records"
"""The name of a separate connection, so that large responses do not delay other requests."""
_BY_NAME_MAX: Final = 12
"""The last version of Fetch and Produce that identifies topics by name rather than by id."""
_OFFSETS_TIMEOUT_S = 3
_RECORDS_TIMEOUT_S = 5
_STORE_WAIT_MS: Final = 2_000
"""How long a fetch waits for tiered storage. It never waits for new records, because `min_bytes` isn't
set."""
_OFFSETS_PER_REQUEST: Final = 500
"""The number of partitions per ListOffsets request. With more, a lookup by timestamp could time out."""
_ATTEMPTS: Final = 3
_FETCH_BYTES: Final = 2**22
_PARTITION_BYTES_MAX: Final = 2**20
_FETCH_ANSWERS: Final = (ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.CORRUPT_MESSAGE)
_NO_TOPIC: Final = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.INVALID_TOPIC_EXCEPTION)


def bytes_per_partition(count: int) -> int:
    """Return the byte limit per partition for a fetch of `count` partitions."""
    return min(_PARTITION_BYTES_MAX, _FETCH_BYTES // count)


class Leaders:
    """A topic's partition leaders, cached for one read step. Results omit unavailable partitions."""

    def __init__(self, cluster: Cluster, topic: TopicView, silent: set[int]) -> None:
        self._cluster = cluster
        self.topic = topic
        self._silent = silent
        """Brokers that have timed out, and won't be asked again."""

    @classmethod
    async def of(cls, cluster: Cluster, name: str) -> Self:
        """Look up the leaders without creating the topic. Raises NotFound, ApiError or CallTimedOut."""
        return cls(cluster, await _described(cluster, name), set())

    @classmethod
    def from_view(cls, cluster: Cluster, name: str, silent: set[int]) -> Self:
        """Like `of`, but use metadata that the caller just refreshed. Topics can share the `silent` set."""
        return cls(cluster, _known_topic(cluster, name), silent)

    async def refresh(self, failures: int) -> None:
        """Back off, then look up the leaders again."""
        await self._cluster.back_off(failures)
        self.topic = await _described(self._cluster, self.topic.name)

    def leader(self, partition: int) -> int:
        """Return a partition's leader, or NO_LEADER if there isn't one or it has timed out."""
        view = self.topic.partitions.get(partition)
        return NO_LEADER if view is None or view.leader in self._silent else view.leader

    async def offsets(
        self, partitions: Collection[int], time: int, *, is_committed_only: bool = False
    ) -> dict[int, FoundOffset]:
        """Look up the offsets for a timestamp, or for a constant such as LATEST. Raises ApiError."""

        async def ask(node: int, led: list[int]) -> dict[int, FoundOffset]:
            found: dict[int, FoundOffset] = {}
            for start in range(0, len(led), _OFFSETS_PER_REQUEST):
                if node not in self._silent:
                    found |= await ask_for_some(node, led[start : start + _OFFSETS_PER_REQUEST])
            return found

        async def ask_for_some(node: int, led: list[int]) -> dict[int, FoundOffset]:
            wanted = {TopicPartition(self.topic.name, partition): time for partition in led}
            call = list_offsets(
                node, wanted, read_committed=is_committed_only, timeout_ms=_OFFSETS_TIMEOUT_S * 1000
            )
            response = await self.request(node, call.request, _OFFSETS_TIMEOUT_S)
            results = {} if response is None else call.read(response)
            return {at.partition: result for at, result in results.items() if _is_success(result.error)}

        found: dict[int, FoundOffset] = {}
        for attempt in range(_ATTEMPTS):
            pending = [
                partition
                for partition in partitions
                if partition not in found and self.leader(partition) != NO_LEADER
            ]
            if pending and attempt:
                await self.refresh(attempt)
            found |= await self._ask_each(pending, ask)
        return found

    async def fetch(
        self, offsets: Mapping[int, int], bytes_max: int | None = None, *, is_committed_only: bool
    ) -> dict[int, PartitionData]:
        """Fetch up to `bytes_max` bytes per partition. Raises ApiError.

        The first partition returns at least one batch, even if that exceeds the limit. The only errors that
        can appear in a result are OFFSET_OUT_OF_RANGE and CORRUPT_MESSAGE.
        """
        limit = bytes_max or bytes_per_partition(len(offsets))

        async def ask(node: int, led: list[int]) -> dict[int, PartitionData]:
            wanted = [
                FetchPartition(
                    partition=partition, fetch_offset=offsets[partition], partition_max_bytes=limit
                )
                for partition in led
            ]
            request = FetchRequest(
                max_wait_ms=_STORE_WAIT_MS,
                max_bytes=2 * _FETCH_BYTES,
                isolation_level=int(is_committed_only),
                topics=[FetchTopic(topic=self.topic.name, partitions=wanted)],
            )
            response = await self.request(node, request)
            return {
                data.partition_index: data
                for topic in (response.responses if response else ())
                for data in topic.partitions
                if data.error_code in _FETCH_ANSWERS or _is_success(data.error_code)
            }

        return await self._ask_each(offsets, ask)

    async def request(self, node: int, request: Message, timeout_s: float = _RECORDS_TIMEOUT_S) -> Any:
        """Send a request and return its response, or None if the broker doesn't respond."""
        channel = None
        try:
            async with asyncio.timeout(timeout_s):
                channel = await self._cluster.channel(Node(node), _CONNECTION)
                version = min(_BY_NAME_MAX, channel.connection.version_of(request))
                return await channel.request(request, version=version)
        except TimeoutError:
            self._silent.add(node)
            if channel is not None:
                channel.abort()  # otherwise later requests would queue behind this one
        except Disconnected:
            pass
        return None

    async def _ask_each(
        self, partitions: Collection[int], ask: Callable[[int, list[int]], Any]
    ) -> dict[int, Any]:
        led: dict[int, list[int]] = {}
        for number in partitions:
            led.setdefault(self.leader(number), []).append(number)
        led.pop(NO_LEADER, None)
        results = await asyncio.gather(*(ask(*entry) for entry in led.items()))
        return {
            partition: result for leader_results in results for partition, result in leader_results.items()
        }


async def _described(cluster: Cluster, name: str) -> TopicView:
    await cluster.refresh([name])
    return _known_topic(cluster, name)


def _known_topic(cluster: Cluster, name: str) -> TopicView:
    topic = cluster.view.topics.get(name)
    if topic is None or topic.error in _NO_TOPIC:
        cluster.view.topics.pop(name, None)  # otherwise each mistyped name would stay in memory
        raise NotFound(Text("There is no topic {name}.", name=name))
    _is_success(topic.error)
    return topic


def _is_success(code: int) -> bool:
    """Return True on success and False for a retriable error. Raises ApiError for any other error."""
    if code and not error_code(code).retriable:
        raise_error(code)
    return not code


def unavailable_notices(partitions: Collection[int]) -> list[Text]:
    """Return a notice about the partitions that were skipped, if there are any."""
    numbers = ", ".join(map(str, sorted(partitions)[:10])) + ", …" * (len(partitions) > 10)
    text = Text(
        "Partition {numbers} is unavailable, so its messages are missing here."
        "|{n} partitions are unavailable, so their messages are missing here: {numbers}.",
        n=len(partitions),
        numbers=numbers,
    )
    return [text] if partitions else []
