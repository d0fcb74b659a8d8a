"""What the nodes of a simulated cluster send to each other grows no faster than the cluster."""

import pytest
from bench.traffic import measure


@pytest.mark.slow
def test_with_twice_the_brokers_a_broker_has_the_same_traffic_and_the_controller_twice_as_much() -> None:
    small, large = (measure(brokers, replicas=30, partitions=5) for brokers in (6, 12))
    growth = {
        (phase, node, unit): sum(counts[index] for counts in large[phase, node].values())
        / sum(counts[index] for counts in small[phase, node].values())
        for phase, node in small
        for index, unit in enumerate(("requests", "bytes"))
    }
    allowed = {"broker": 1.25, "controller": 2.25}
    assert not {key: factor for key, factor in growth.items() if factor > allowed[key[1]]}
