"""Connection metrics and per-API request metrics."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from ottla.metrics.prometheus import Family, Histogram, Labels, counter, gauge, histogram
from ottla.protocol.errors import ErrorCode
from ottla.server.network.acceptor import Acceptor
from ottla.server.requests.request_metrics import RequestCounts, RequestMetrics

_FIRST_POWER = 5
_LAST_POWER = 25
_BOUNDS_S: Final = [2**power / 1e6 for power in range(_FIRST_POWER, _LAST_POWER + 1)]
"""Upper bounds of the histogram's buckets, from 32 µs to 34 s."""
_ERROR_NAMES: Final = {error.value: error.name for error in ErrorCode}


def connections(acceptor: Acceptor) -> Family:
    samples: list[tuple[Labels, float]] = [
        ({"listener": name, "networkProcessor": 0}, len(connections))
        for name, connections in acceptor.by_listener.items()
    ]
    return gauge("kafka_server_socket_server_metrics_connection_count", "Open connections.", samples)


def families(metrics: RequestMetrics) -> list[Family]:
    by_api = defaultdict[str, list[RequestCounts]](list)
    requests: list[tuple[Labels, float]] = []
    for (api, version), counts in sorted(metrics.items()):
        by_api[api].append(counts)
        requests.append(({"request": api, "version": version}, counts.requests))

    return [
        counter("kafka_network_requestmetrics_requests_total", "Requests, by API and version.", requests),
        counter(
            "kafka_network_requestmetrics_errors_total",
            "Errors in responses. A response can have one for each partition.",
            (sample for api, versions in by_api.items() for sample in _errors(api, versions)),
        ),
        histogram(
            "ottla_request_duration_seconds",
            "Time from the start of a request until its response is ready, including waits.",
            (({"request": api}, _durations(versions)) for api, versions in by_api.items()),
        ),
    ]


def _errors(api: str, versions: Sequence[RequestCounts]) -> Iterator[tuple[Labels, float]]:
    totals = sum((Counter(counts.errors) for counts in versions), Counter[int]())
    for code, total in sorted(totals.items()):
        yield {"request": api, "error": _ERROR_NAMES.get(code, code)}, total


def _durations(versions: Sequence[RequestCounts]) -> Histogram:
    counts = [sum(column) for column in zip(*(counts.total_times for counts in versions), strict=True)]
    return Histogram(
        _BOUNDS_S,
        [sum(counts[: _FIRST_POWER + 1]), *counts[_FIRST_POWER + 1 :]],
        sum(counts.local_time_s + counts.remote_time_s for counts in versions),
    )
