"""Tests that the simulation catches each planted bug, and that the same seeds pass without it."""

from collections.abc import Callable
from functools import cache

import pytest

from ottla.sim.invariants import Invariant, Violation
from tests.sim.planted.catalogue import ALL
from tests.sim.planted.planting import Plant, PlantedBug
from tests.sim.scenarios.worlds import Run
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

_SEEDS = range(1, 15 * EFFORT + 1)
_WITHOUT_BUG = {Invariant.DELETE_RECORDS, Invariant.NO_UNEXPECTED_ERRORS}
_SHORT_FORM = {
    "a follower accepts any high watermark",
    "a new leader keeps the old epoch",
    "a stale copy survives a truncation",
    "eligible leader replicas are off",
    "a transaction is complete after its first marker",
    "client: everyone gets all partitions",
    "client's API: an abort keeps the buffer",
    "client's API: held records count as handled",
    "client's API: waiting sends are overtaken",
    "client's API: a cancellation ends close",
    "late records vanish",
    "sequence numbers are not checked",
    "members do not expire",
    "files are changed on the event loop",
    "cold files are read on the event loop",
    "the directory is not synced after a roll",
    "the recovery point advances before the sync",
    "recovery keeps a torn batch at the end",
    "compaction keeps an older value",
    "writes are buffered in memory",
    "the last stable offset ignores transactions",
}
"""Continuous integration plants these bugs, which are found within seconds."""
_BUGS = [pytest.param(bug, marks=() if bug.name in _SHORT_FORM else pytest.mark.slow) for bug in ALL]


@pytest.fixture(autouse=True)
def _quiet(caplog: pytest.LogCaptureFixture) -> None:
    """Hide log messages: the injected faults cause many errors."""
    caplog.set_level("CRITICAL")


@pytest.mark.interpreted
@pytest.mark.parametrize("bug", _BUGS, ids=str)
def test_each_planted_bug_is_caught_within_the_first_few_seeds(bug: PlantedBug) -> None:
    """No seed is picked by hand. If this test fails, give the bug a scenario that makes it likely."""
    seeds, misses = [], []
    for seed in _SEEDS:
        if bug.explains(violation := bug.violation(seed)):
            seeds.append(seed)
        else:
            misses.append(f"seed {seed}: {violation}")
        if len(seeds) == EFFORT:
            break
    assert len(seeds) == EFFORT, "\n".join(misses)
    assert _violation_without_bug(bug.world, bug.scenario, seeds[0]) is None


@cache
def _violation_without_bug(world: str, scenario: Callable[[], Plant], seed: int) -> Violation | None:
    with scenario():
        return Run(world, seed).violation()


def test_every_invariant_has_a_planted_bug() -> None:
    assert {each for bug in ALL for each in bug.invariants} >= set(Invariant) - _WITHOUT_BUG
    assert len(ALL) >= 40


def test_the_short_bug_list_contains_only_existing_bugs() -> None:
    assert {bug.name for bug in ALL} >= _SHORT_FORM


@pytest.mark.interpreted
@pytest.mark.parametrize("bug", ALL, ids=str)
def test_every_planted_bug_patches_code_that_exists(bug: PlantedBug) -> None:
    with bug.scenario(), bug.plant():
        pass
