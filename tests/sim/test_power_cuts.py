"""Tests for simultaneous power loss on all nodes. Only a durable cluster keeps everything that it has
acknowledged."""

import pytest

from ottla.sim.invariants import Violation
from tests.sim.scenarios.cluster.power_cut_scenario import PowerCutRun
from tests.sim.scenarios.cluster.scenario import ClusterOptions
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def _quiet(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("CRITICAL")


@pytest.mark.parametrize(
    "seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 16 * EFFORT + 1))]
)
def test_a_durable_cluster_loses_nothing_in_five_power_cuts(seed: int) -> None:
    assert PowerCutRun(seed, ClusterOptions(seconds=50)).run().faults["power"] == 5 * 6


def test_the_checkers_report_data_loss_if_brokers_do_not_fsync() -> None:
    with pytest.raises(Violation, match=r"DURABILITY|LEADER_COMPLETENESS|CONSISTENT_READS|COMMITTED_OFFSETS"):
        PowerCutRun(1, ClusterOptions(seconds=50, flushes=False)).run()
