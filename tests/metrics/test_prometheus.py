from collections.abc import Iterator
from math import inf, nan

import pytest

from ottla.metrics.prometheus import Histogram, Labels, counter, gauge, histogram, lines


def test_a_metric_family_renders_help_type_and_one_line_per_sample() -> None:
    family = counter("in_total", "Bytes\nin.", [({"topic": "a", "partition": 0}, 3), ({}, 4.5)])
    assert list(lines([family])) == [
        "# HELP in_total Bytes\\nin.\n",
        "# TYPE in_total counter\n",
        'in_total{topic="a",partition="0"} 3\n',
        "in_total 4.5\n",
    ]


def test_newlines_and_quotes_in_labels_are_escaped() -> None:
    *_, line = lines([gauge("lag", "", [({"group": 'a"} 1\n\\ñ\ud800'}, 1)])])
    assert line == 'lag{group="a\\"} 1\\n\\\\ñ?"} 1\n'


@pytest.mark.parametrize(
    ("value", "text"), [(True, "1"), (2**63, str(2**63)), (inf, "+Inf"), (-inf, "-Inf"), (nan, "NaN")]
)
def test_numbers_are_written_in_prometheus_format(value: float, text: str) -> None:
    assert list(lines([gauge("x", "", value)]))[-1] == f"x {text}\n"


def test_histogram_buckets_are_cumulative() -> None:
    family = histogram("t", "", [({"api": "A"}, Histogram((0.1, 1.0), (1, 2, 3, 4), 50.0))])
    assert list(lines([family]))[2:] == [
        't_bucket{api="A",le="0.1"} 1\n',
        't_bucket{api="A",le="1.0"} 3\n',
        't_bucket{api="A",le="+Inf"} 10\n',
        't_sum{api="A"} 50.0\n',
        't_count{api="A"} 10\n',
    ]


def test_samples_are_read_lazily() -> None:
    def endless() -> Iterator[tuple[Labels, float]]:
        while True:
            yield {}, 1

    assert "x 1\n" in lines([gauge("x", "", endless())])
