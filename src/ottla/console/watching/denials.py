"""Avoids repeating requests that the brokers have denied, because brokers log every denial.

Only the console's background polling backs off. Requests that a user makes always reach the brokers.
"""

import asyncio
from collections.abc import Hashable
from contextvars import ContextVar
from copy import copy
from typing import Any, Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.settings import ClientSettings
from ottla.net.channel import Channel
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.describe_configs_request import DescribeConfigsRequest
from ottla.protocol.wire.messages.describe_producers_request import DescribeProducersRequest
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest

IS_POLLING: Final = ContextVar("is_polling", default=False)
"""Whether the current task was triggered by a timer: a watcher's poll, a page's auto-refresh, or a metrics
scrape."""
_BACKOFF_S: Final = 300
_DENIED: Final = frozenset(code for code in ErrorCode if code.name.endswith("AUTHORIZATION_FAILED"))


class _Batch(NamedTuple):
    """Names the request and response fields of an API that authorizes each resource separately."""

    resources: str
    results: str
    identity: tuple[str, ...]
    """The fields used to match a resource with its result."""

    def key(self, item: Message) -> Hashable:
        return tuple(getattr(item, name) for name in self.identity)


_BATCHES: Final[dict[type[Message], _Batch]] = {
    MetadataRequest: _Batch("topics", "topics", ("name",)),
    FetchRequest: _Batch("topics", "responses", ("topic",)),
    DescribeProducersRequest: _Batch("topics", "topics", ("name",)),
    DescribeConfigsRequest: _Batch("resources", "results", ("resource_type", "resource_name")),
}


class DenialCachingCluster(Cluster):
    """A cluster that reuses recent denials while `IS_POLLING` is set, instead of asking again."""

    def __init__(self, settings: ClientSettings) -> None:
        super().__init__(settings.addresses, settings, lambda _: None)
        self._denials: dict[int, dict[Hashable, Message]] = {}
        """The cached denials for each API key: one result per denied resource, or the whole response if the
        API isn't batched."""
        self._expiry_s = 0.0

    async def send(self, channel: Channel, request: Message, version: int | None, timeout_s: float) -> Any:
        denials = self._denials_of(request)
        reused = denials if IS_POLLING.get() else {}

        if (batch := _BATCHES.get(type(request))) is None:
            variant = getattr(request, "include_cluster_authorized_operations", None)
            response = reused.get(variant) or await super().send(channel, request, version, timeout_s)
            _update(denials, variant, response, is_denied=_is_cluster_denied(response))
            return response

        resources = getattr(request, batch.resources) or ()
        if cached := [reused[key] for key in map(batch.key, resources) if key in reused]:
            request = copy(request)
            setattr(request, batch.resources, [item for item in resources if batch.key(item) not in reused])

        response = await super().send(channel, request, version, timeout_s)
        results = getattr(response, batch.results)
        for result in results:
            _update(denials, batch.key(result), result, is_denied=_is_denied(result))
        setattr(response, batch.results, [*results, *cached])
        return response

    def _denials_of(self, request: Message) -> dict[Hashable, Message]:
        if (now_s := asyncio.get_running_loop().time()) >= self._expiry_s:
            self._denials = {}
            self._expiry_s = now_s + _BACKOFF_S
        return self._denials.setdefault(request.KEY, {})


def _is_cluster_denied(response: Message) -> bool:
    """Return whether a response denies access to the cluster.

    DescribeCluster reports this as an empty set of authorized operations, rather than as an error.
    """
    return (
        getattr(response, "error_code", None) == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        or getattr(response, "cluster_authorized_operations", None) == 0
    )


def _is_denied(result: Any) -> bool:
    parts = [result] if hasattr(result, "error_code") else result.partitions
    return any(part.error_code in _DENIED for part in parts)


def _update(denials: dict[Hashable, Message], key: Hashable, result: Message, *, is_denied: bool) -> None:
    if is_denied:
        denials[key] = result
    else:
        denials.pop(key, None)
