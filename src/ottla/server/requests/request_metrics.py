"""Request counters and timings, which Kafka publishes as `kafka.network:type=RequestMetrics`."""

from collections import defaultdict
from typing import Any, Final

from ottla.protocol.wire.primitives import Bytes
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.runtime.loop.clock import Clock

REQUESTS_PER_TIMING: Final = 16
"""On the fast path, only one in this many requests is timed, because reading the clock costs more than
counting."""


class RequestCounts:
    """Cumulative metrics for one version of one API, since the node started."""

    __slots__ = (
        "_mono_s",
        "errors",
        "local_time_s",
        "remote_time_s",
        "request_bytes",
        "requests",
        "response_bytes",
        "total_times",
    )

    def __init__(self, clock: Clock) -> None:
        self._mono_s = clock.mono_s
        self.requests = 0
        self.request_bytes = self.response_bytes = 0
        self.errors: defaultdict[int, int] = defaultdict(int)
        """Error counts by error code. A single response may contain an error for each partition, topic or
        group."""
        self.local_time_s = 0.0
        """The time spent processing on this node, until the response was ready or the request started
        waiting."""
        self.remote_time_s = 0.0
        """The time that responses spent waiting for other brokers, the controller, new records or commits."""
        self.total_times = [0] * 48
        """Histogram of total times: bucket n counts requests that took from 2**(n-1) to 2**n µs."""

    def record(
        self, response: ResponseFrame, request_bytes: int, started_s: float, requests: int = 1
    ) -> None:
        """Count and time requests whose handler has finished.

        The requests are recorded as a group, because their responses are sent together.
        """
        self._record_time(self._mono_s() - started_s, 0.0, requests)
        self.requests += requests
        self.request_bytes += request_bytes
        if response is not None:
            self.response_bytes += len(response)

    def record_repeat(self, response: Bytes, request_bytes: int, started_s: float) -> None:
        """Count a request on a fast path. `started_s` is only used if this request is timed."""
        if not self.requests % REQUESTS_PER_TIMING:
            self._record_time(self._mono_s() - started_s, 0.0, REQUESTS_PER_TIMING)
        self.requests += 1
        self.request_bytes += request_bytes
        self.response_bytes += len(response)

    def record_pending(
        self, response: Deferred[ResponseFrame], request_bytes: int, started_s: float, requests: int = 1
    ) -> Deferred[ResponseFrame]:
        """Count requests whose response is still pending, and time them until it is ready.

        Return a deferred that settles with the same response.
        """
        now_s = self._mono_s()
        self.requests += requests
        self.request_bytes += request_bytes
        return response.then(lambda frame: self._record_settled(frame, started_s, now_s, requests))

    def _record_settled(
        self, frame: ResponseFrame, started_s: float, waiting_since_s: float, requests: int
    ) -> ResponseFrame:
        self._record_time(waiting_since_s - started_s, self._mono_s() - waiting_since_s, requests)
        if frame is not None:
            self.response_bytes += len(frame)
        return frame

    def count_sent(self, sent_bytes: int, rest: Bytes) -> Bytes:
        """Count the bytes of a response that were already sent, and return `rest` to be counted later."""
        self.response_bytes += sent_bytes
        return rest

    def _record_time(self, local_time_s: float, remote_time_s: float, requests: int) -> None:
        self.local_time_s += local_time_s * requests
        self.remote_time_s += remote_time_s * requests
        self.total_times[int((local_time_s + remote_time_s) * 1e6).bit_length()] += requests


class RequestMetrics(dict[tuple[str, int], RequestCounts]):
    """A node's request metrics, keyed by Kafka's request name (such as JoinGroup) and version."""

    def __init__(self, clock: Clock) -> None:
        super().__init__()
        self._clock = clock

    def __missing__(self, request: tuple[str, int]) -> RequestCounts:
        counts = self[request] = RequestCounts(self._clock)
        return counts


def fetch_metric_name(request: Any) -> str:
    """Return Kafka's metric name for a fetch request, which differs for followers and consumers."""
    is_from_follower = request.replica_id >= 0 or request.replica_state.replica_id >= 0
    return "FetchFollower" if is_from_follower else "FetchConsumer"
