"""Pushes a client's metrics to the brokers, if they subscribe to them (KIP-714)."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import ANYONE, RetriableError
from ottla.client.runtime.ports import current_ports
from ottla.metrics.collector import Collector, Metric
from ottla.metrics.otlp import encode_metrics
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.records.compression import Codec, compress
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.messages.get_telemetry_subscriptions_request import GetTelemetrySubscriptionsRequest
from ottla.protocol.wire.messages.get_telemetry_subscriptions_response import (
    GetTelemetrySubscriptionsResponse,
)
from ottla.protocol.wire.messages.push_telemetry_request import PushTelemetryRequest
from ottla.protocol.wire.primitives import ZERO_UUID, UnsupportedVersion

_DEFAULT_INTERVAL_MS = 300_000
_INTERVAL_MIN_MS = 100
"""The minimum that Kafka allows for `interval.ms`. We enforce this minimum even if a faulty broker asks for
less."""
_LAST_PUSH_S = 1
_SUBSCRIBE_AGAIN = frozenset({ErrorCode.UNKNOWN_SUBSCRIPTION_ID, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE})
_SEND_LATER = frozenset({ErrorCode.TELEMETRY_TOO_LARGE, ErrorCode.THROTTLING_QUOTA_EXCEEDED})
_LABELS = ("client_rack", "group_id", "group_instance_id", "transactional_id")
"""The settings that are sent as labels with the metrics."""
_log = logging.getLogger("ottla.client")


class Telemetry:
    """Fetches the brokers' subscription, and periodically pushes the metrics that it asks for."""

    def __init__(
        self,
        cluster: Cluster,
        kind: str,
        member_id: Callable[[], str | None] = lambda: None,
        metrics: Collector | None = None,
    ) -> None:
        """Create a reporter whose metric names are prefixed with `kind`, such as "producer".

        If `metrics` is given, it is reported instead of the metrics that `cluster` collects.
        """
        self._cluster = cluster
        self._prefix = f"org.apache.kafka.{kind}"
        self._member_id = member_id
        self._metrics = metrics or cluster.metrics
        self._ports = current_ports()
        self._client_id = ZERO_UUID
        self._subscription: GetTelemetrySubscriptionsResponse | None = None
        """The current subscription, or None if it has yet to be requested."""
        self._started_ns = self._pushed_ns = 0
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        if self._cluster.settings.enable_metrics_push and self._task is None:
            self._started_ns = self._pushed_ns = self._now_ns()
            self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """Stop reporting, and spend at most a second on pushing the final metrics."""
        if self._task is None:
            return
        self._task.cancel()
        await asyncio.wait((self._task,))

        subscription = self._subscription
        self._subscription = None
        if subscription is not None:
            with suppress(TimeoutError, Disconnected, ApiError, RetriableError):
                async with asyncio.timeout(_LAST_PUSH_S):
                    await self._push(subscription, is_last=True)

    async def _run(self) -> None:
        """Push metrics until cancelled, or until a broker responds with a fatal error."""
        pause_ms: float | None = 0
        while pause_ms is not None:
            await asyncio.sleep(pause_ms / 1000)
            try:
                if self._subscription is None:
                    pause_ms = await self._subscribe()
                else:
                    pause_ms = await self._push(self._subscription)
            except UnsupportedVersion:
                return
            except (Disconnected, ApiError, RetriableError):
                pause_ms = _DEFAULT_INTERVAL_MS

    async def _subscribe(self) -> float | None:
        """Request the subscription. Returns the time until the next request in ms, or None to stop."""
        request = GetTelemetrySubscriptionsRequest(client_instance_id=self._client_id)
        response: GetTelemetrySubscriptionsResponse = await self._cluster.request(ANYONE, request)
        if response.error_code:
            pause_ms = self._after_error(response.error_code, _DEFAULT_INTERVAL_MS)
            return None if pause_ms is None else _DEFAULT_INTERVAL_MS

        self._client_id = response.client_instance_id
        interval_ms = _interval_ms(response)
        if not response.requested_metrics:
            return interval_ms

        _log.info("Client telemetry registered with client instance id: %s", format_uuid(self._client_id))
        self._subscription = response
        # Add jitter, so that clients that start together don't all push at the same time.
        return interval_ms * (0.5 + self._ports.entropy.below(1_000) / 1_000)

    async def _push(
        self, subscription: GetTelemetrySubscriptionsResponse, *, is_last: bool = False
    ) -> float | None:
        """Send the metrics. Returns the time until the next request in ms, or None to stop."""
        codec = _choose_codec(subscription)
        request = PushTelemetryRequest(
            client_instance_id=self._client_id,
            subscription_id=subscription.subscription_id,
            terminating=is_last,
            compression_type=codec,
            metrics=bytes(compress(codec, self._collect(subscription))),
        )

        response = await self._cluster.request(ANYONE, request)
        return self._after_error(response.error_code, _interval_ms(subscription))

    def _collect(self, subscription: GetTelemetrySubscriptionsResponse) -> bytes:
        """Collect and encode the subscribed metrics for the period since the last push."""
        deltas = subscription.delta_temporality
        wanted = tuple(subscription.requested_metrics)

        def is_wanted(metric: Metric) -> bool:
            return wanted == ("*",) or f"{self._prefix}.{metric.name}".startswith(wanted)

        before_ns = self._pushed_ns
        self._pushed_ns = self._now_ns()
        metrics = self._metrics.report((self._pushed_ns - before_ns) / 1e9, deltas=deltas)
        period_ns = (before_ns if deltas else self._started_ns, self._pushed_ns)
        return encode_metrics(
            filter(is_wanted, metrics), self._prefix, self._labels(), period_ns, deltas=deltas
        )

    def _labels(self) -> Mapping[str, str]:
        settings = self._cluster.settings
        labels = {name: getattr(settings, name, None) for name in _LABELS}
        labels["group_member_id"] = self._member_id()
        return {name: value for name, value in labels.items() if value}

    def _after_error(self, code: int, interval_ms: int) -> float | None:
        """Return the delay before the next request in ms, or None if we must stop sending."""
        if code == ErrorCode.NONE or code in _SEND_LATER:
            return interval_ms
        self._subscription = None
        return 0 if code in _SUBSCRIBE_AGAIN else None

    def _now_ns(self) -> int:
        return int(self._ports.wall_s() * 1e9)


def _interval_ms(subscription: GetTelemetrySubscriptionsResponse) -> int:
    given_ms = subscription.push_interval_ms
    return max(given_ms, _INTERVAL_MIN_MS) if given_ms > 0 else _DEFAULT_INTERVAL_MS


def _choose_codec(subscription: GetTelemetrySubscriptionsResponse) -> Codec:
    """Return the first of the broker's accepted compression codecs that this client supports."""
    supported = [
        Codec(codec_id) for codec_id in subscription.accepted_compression_types if codec_id in [*Codec]
    ]
    return supported[0] if supported else Codec.NONE
