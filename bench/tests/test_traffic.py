"""Tests that traffic between simulated nodes grows at most linearly with the cluster size."""

import pytest

from bench.traffic import measure


@pytest.mark.slow
def test_doubling_the_brokers_keeps_per_broker_traffic_flat_and_doubles_controller_traffic() -> None:
    small, large = (measure(brokers, replicas=30, partitions=5) for brokers in (6, 12))
    growth = {
        (phase, node, unit): sum(counts[index] for counts in large[phase, node].values())
        / sum(counts[index] for counts in small[phase, node].values())
        for phase, node in small
        for index, unit in enumerate(("requests", "bytes"))
    }
    allowed = {"broker": 1.25, "controller": 2.25}
    assert not {key: factor for key, factor in growth.items() if factor > allowed[key[1]]}
