"""Writes metrics in Prometheus' text format, version 0.0.4.

    lag = gauge("kafka_consumergroup_lag", "Records not read yet.", [({"topic": "vitals"}, 3)])
    body = "".join(lines([lag]))

Families and their samples may be generators. `lines` consumes them lazily, so the caller can pause between
any two lines. `prometheus_client` formats a whole response in one call, which would block a node's event
loop, and it needs four times as much CPU time for a large scrape.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import inf
from typing import Final, Literal, NamedTuple

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"

Labels = Mapping[str, str | int]
Samples = Iterable[tuple[Labels, float]]


class Histogram(NamedTuple):
    """A set of observations, counted in buckets."""

    bounds: Sequence[float]
    """The buckets' upper bounds in ascending order, excluding infinity."""
    counts: Sequence[int]
    """The non-cumulative count for each bucket. Any extra items count observations above the last bound."""
    total: float
    """The sum of all observations."""


class Family(NamedTuple):
    """All the samples that share a name. Each name may appear only once in a response."""

    name: str
    kind: Literal["counter", "gauge", "histogram"]
    help: str
    samples: Iterable[tuple[Labels, float | Histogram]]


def counter(name: str, help_text: str, samples: float | Samples) -> Family:
    """Return a family of counters. `samples` may also be a single number without labels."""
    return Family(name, "counter", help_text, _with_labels(samples))


def gauge(name: str, help_text: str, samples: float | Samples) -> Family:
    """Return a family of gauges. `samples` may also be a single number without labels."""
    return Family(name, "gauge", help_text, _with_labels(samples))


def histogram(name: str, help_text: str, samples: Iterable[tuple[Labels, Histogram]]) -> Family:
    """Return a family of histograms."""
    return Family(name, "histogram", help_text, samples)


def lines(families: Iterable[Family]) -> Iterator[str]:
    """Yield the text for `families` one line at a time, including the line breaks."""
    for name, kind, help_text, samples in families:
        yield f"# HELP {name} {_escape_help(help_text)}\n"
        yield f"# TYPE {name} {kind}\n"
        for labels, value in samples:
            if isinstance(value, Histogram):
                yield from _histogram_lines(name, labels, value)
            else:
                yield _line(name, labels, value)


def _with_labels(samples: float | Samples) -> Samples:
    return [({}, samples)] if isinstance(samples, int | float) else samples


def _histogram_lines(name: str, labels: Labels, value: Histogram) -> Iterator[str]:
    # Copy the counts, which may grow while the caller pauses between two lines.
    counts = list(value.counts)
    below = 0
    for bound, count in zip(value.bounds, counts, strict=False):
        below += count
        yield _line(f"{name}_bucket", {**labels, "le": _number(bound)}, below)
    yield _line(f"{name}_bucket", {**labels, "le": "+Inf"}, sum(counts))
    yield _line(f"{name}_sum", labels, value.total)
    yield _line(f"{name}_count", labels, sum(counts))


def _line(name: str, labels: Labels, value: float) -> str:
    if not labels:
        return f"{name} {_number(value)}\n"
    pairs = ",".join([f'{key}="{_escape_label(str(text))}"' for key, text in labels.items()])
    return f"{name}{{{pairs}}} {_number(value)}\n"


def _number(value: float) -> str:
    if isinstance(value, int):
        return str(int(value))  # True is 1
    if -inf < value < inf:
        return repr(value)
    if value > 0:
        return "+Inf"
    return "-Inf" if value < 0 else "NaN"


def _escape_help(text: str) -> str:
    return text.replace("\\", "\\\\").replace("\n", "\\n")


def _escape_label(text: str) -> str:
    if not text.isascii():
        text = text.encode(errors="replace").decode()  # a lone surrogate would fail the whole response
    return _escape_help(text).replace('"', '\\"')
