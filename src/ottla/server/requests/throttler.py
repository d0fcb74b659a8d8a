"""Measures requests, and throttles clients that exceed their quotas (KIP-13, KIP-219).

Each response tells the client how long it is being throttled for, and the connection doesn't start any new
requests during that time.
"""

from functools import partial
from typing import Final, NamedTuple

from ottla.protocol.authorization import Session
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.message import Message
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.quotas.quota import FETCHED_BYTES, PRODUCED_BYTES, REQUEST_TIME
from ottla.server.core.quotas.quota_manager import UNLIMITED, ClientQuotas, MutationQuota, QuotaManager
from ottla.server.network.connection import Connection
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.requests.data.fetch_response_frame import FileBackedResponse
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines

_REQUEST_THROTTLE_MAX_MS: Final = 1_000
_INTER_BROKER_REQUESTS: Final = {"FetchFollower", "WriteTxnMarkers", "Envelope", "AlterPartition"}
_QUORUM_REQUESTS: Final = {"Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot", "UpdateRaftVoter"}
_WITHOUT_QUOTA: Final = frozenset(
    {*_INTER_BROKER_REQUESTS, *_QUORUM_REQUESTS, "SaslHandshake", "SaslAuthenticate"}
)
Response = Message | FileBackedResponse | None


class QuotaUsage(NamedTuple):
    """The resources that one request has used, which count against quotas."""

    produced_bytes: int
    seconds: float
    """The time spent processing the request."""


def is_charged(request_name: str, connection: Connection) -> bool:
    """Return whether a request counts towards quotas.

    Replication and elections are never throttled. Neither is authentication, because all unauthenticated
    clients share the same principal.
    """
    sasl = connection.sasl
    return request_name not in _WITHOUT_QUOTA and (sasl is None or sasl.identity is not None)


class Throttler:
    """Enforces client quotas on one node."""

    def __init__(self, manager: QuotaManager, clock: Clock, deadlines: Deadlines) -> None:
        self._manager = manager
        self._clock = clock
        self._deadlines = deadlines
        self.is_used = False
        """Whether any client has a quota."""
        self._pause_ends: dict[Connection, Deadline] = {}

    def use_image(self, image: MetadataImage) -> bool:
        """Apply the quotas in a new metadata image, and return whether any of them changed."""
        has_changed = self._manager.use_image(image.client_quotas)
        self.is_used = self._manager.is_used
        return has_changed

    def quotas_of(self, session: Session, client_id: str | None) -> ClientQuotas | None:
        """Return a client's quotas, or None if it doesn't have any."""
        quotas = self._manager.quotas_of(session.principal.name, client_id or "")
        return None if quotas is UNLIMITED or quotas == UNLIMITED else quotas

    def throttle_fetch(self, quotas: ClientQuotas, record_bytes: int, now_ms: int) -> int:
        """Charge fetched bytes to a consumer's quota, and return the throttle time."""
        if quotas.fetched_bytes is None:
            return 0
        throttle_ms = self._manager.use(FETCHED_BYTES, quotas.fetched_bytes, record_bytes, now_ms)
        if throttle_ms:
            self._manager.refund(FETCHED_BYTES, quotas.fetched_bytes, record_bytes, now_ms)
        return throttle_ms

    def charge_sent_records(self, quotas: ClientQuotas, record_bytes: int, now_ms: int) -> int:
        """Charge bytes that are sent even if they exceed the quota, and return the throttle time."""
        if quotas.fetched_bytes is None:
            return 0
        return self._manager.use(FETCHED_BYTES, quotas.fetched_bytes, record_bytes, now_ms)

    def fetch_bytes_max(self, quotas: ClientQuotas) -> int:
        """Return the size of the largest response that a consumer's quota could ever allow."""
        quota = quotas.fetched_bytes
        return 2**31 - 1 if quota is None else self._manager.burst_max(quota)

    def mutations(self, session: Session, client_id: str | None, *, is_strict: bool) -> "Mutations":
        """Return the counter for the partitions that a request creates or deletes (KIP-599).

        With `is_strict`, changes that exceed the quota are rejected. Otherwise, as older clients expect, the
        changes succeed and the client is throttled afterwards.
        """
        quota = self._manager.mutations(session.principal.name, client_id or "") if self.is_used else None
        return Mutations(quota, self._clock, is_strict=is_strict)

    def charge(
        self, quotas: ClientQuotas, used: QuotaUsage, connection: Connection | None, response: Response
    ) -> Response:
        """Charge a completed request to the quotas, and return its response with the throttle time set.

        `connection` is paused for the throttle time. Pass None for a forwarded request, because its
        connection belongs to a broker.
        """
        now_ms = self._clock.mono_ms()
        message = response.response if isinstance(response, FileBackedResponse) else response
        throttles_ms = [getattr(message, "throttle_time_ms", 0)]  # already set by a fetch or the controller

        if used.produced_bytes and quotas.produced_bytes is not None:
            throttles_ms.append(
                self._manager.use(PRODUCED_BYTES, quotas.produced_bytes, used.produced_bytes, now_ms)
            )
        if quotas.request_time is not None:
            request_throttle_ms = self._manager.use(
                REQUEST_TIME, quotas.request_time, 100 * used.seconds, now_ms
            )
            throttles_ms.append(min(request_throttle_ms, _REQUEST_THROTTLE_MAX_MS))

        throttle_ms = max(throttles_ms)
        if throttle_ms:
            if message is not None and hasattr(message, "throttle_time_ms"):
                message.throttle_time_ms = throttle_ms
            if connection is not None:
                self._pause(connection, now_ms + throttle_ms)
        return response

    def _pause(self, connection: Connection, until_ms: int) -> None:
        if (end := self._pause_ends.get(connection)) is not None:
            end.postpone(max(until_ms, end.at_ms))
        elif not connection.is_closed:
            self._pause_ends[connection] = self._deadlines.at(until_ms, partial(self._resume, connection))
            connection.pause(PauseReason.QUOTA)
            connection.on_disconnect(self._forget)

    def _resume(self, connection: Connection) -> None:
        del self._pause_ends[connection]
        connection.resume(PauseReason.QUOTA)

    def _forget(self, connection: Connection) -> None:
        """Stop referencing a closed connection, since its throttle time could last for weeks."""
        if (end := self._pause_ends.pop(connection, None)) is not None:
            end.cancel()


class Mutations:
    """Counts the partitions that one request creates or deletes."""

    def __init__(self, quota: MutationQuota | None, clock: Clock, *, is_strict: bool) -> None:
        self._quota = quota
        self._clock = clock
        self._is_strict = is_strict
        self.throttle_ms = 0
        """How long the client must wait."""

    def charge(self, partitions: int) -> None:
        """Charge a change to the quota. Raises ApiError if the client has used up its quota."""
        if self._quota is None:
            return

        now_ms = self._clock.mono_ms()
        self.throttle_ms = self._quota.throttle_ms(now_ms)
        if self.throttle_ms and self._is_strict:
            raise ApiError(ErrorCode.THROTTLING_QUOTA_EXCEEDED)

        self._quota.take(partitions, now_ms)
        if not self._is_strict:
            self.throttle_ms = self._quota.throttle_ms(now_ms)
