"""Tests that backlogs, outages and restarts don't change the results after a repartition."""

from collections.abc import Callable, Sequence
from typing import Any

import pytest

from ottla.streams.processors.idling import CaughtUp
from ottla.streams.runtime import idle_checks, order_checks
from ottla.streams.runtime.input_reader import InputReader
from ottla.streams.runtime.order_checks import OrderChecks
from ottla.streams.runtime.upstream import Upstream
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.tasks import sinks
from ottla.streams.tasks.lanes import Hold, Lanes
from ottla.streams.topics import start_offsets
from ottla.streams.topology import ordering
from tests.streams.event_time.histories import SAME_RESULTS, History, run
from tests.streams.event_time.topologies import IDLE_TOPOLOGIES, TOPOLOGIES
from tests.support.seeded import Violation, blocks

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("seed", blocks(5 * len(TOPOLOGIES), quick=len(TOPOLOGIES) // 2))
def test_results_match_processing_in_timestamp_order(seed: int) -> None:
    run(History(seed))


@pytest.mark.slow
@pytest.mark.parametrize("seed", blocks(5 * len(IDLE_TOPOLOGIES), quick=len(IDLE_TOPOLOGIES)))
def test_a_result_held_until_the_idle_timeout_is_not_late_for_the_next_window(seed: int) -> None:
    run(History(seed, IDLE_TOPOLOGIES))


@pytest.mark.slow
def test_random_histories_catch_idle_time_overtaking_a_held_back_result(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(idle_checks, "CaughtUp", lambda wall_ms, _: CaughtUp(wall_ms, TIME_MAX))
    with pytest.raises(Violation, match=SAME_RESULTS):
        run(History(2, IDLE_TOPOLOGIES))


def an_empty_lane_holds_nothing(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Lanes, "_hold_of", lambda *_: Hold.NOTHING)


def the_ends_are_looked_up_before_the_writers_have_committed(patch: pytest.MonkeyPatch) -> None:
    check = OrderChecks._check

    async def check_too_early(self: OrderChecks, upstream: Upstream, feeders: Any, covered: Any) -> None:
        early = await order_checks.find_offset_ranges(self._cluster, covered)  # type: ignore[attr-defined]
        await check(self, upstream, feeders, covered)
        for feeder in feeders:
            for partition, lanes in feeder.waiting.lanes.items():
                lanes.expect(0, early[partition].end)

    patch.setattr(OrderChecks, "_check", check_too_early)


def a_check_covers_later_records(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(InputReader, "known_end", lambda *_: 10**9)


def the_offsets_of_lanes_are_not_committed(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(start_offsets, "_lanes_of", lambda commit, _: [commit.offset])


def a_full_lane_advances(patch: pytest.MonkeyPatch) -> None:
    add = Lanes.add

    def add_and_advance(self: Lanes, records: Sequence[Any], position: int) -> None:
        add(self, records, position)
        for lane in self._lanes:
            lane.read_to = max(lane.read_to, position)

    patch.setattr(Lanes, "add", add_and_advance)


def the_first_link_of_a_chain_is_not_ordered(patch: pytest.MonkeyPatch) -> None:
    ordered_topics = ordering.ordered_topics

    def without_first(topology: Any) -> dict[str, Any]:
        return {topic: writer for topic, writer in ordered_topics(topology).items() if "first" not in topic}

    for module in (ordering, order_checks, start_offsets, sinks):
        patch.setattr(module, "ordered_topics", without_first)


_FIRST_SEEDS: dict[Callable[[pytest.MonkeyPatch], None], int] = {
    an_empty_lane_holds_nothing: 16,
    the_ends_are_looked_up_before_the_writers_have_committed: 6,
    a_check_covers_later_records: 2,
    the_offsets_of_lanes_are_not_committed: 0,
    a_full_lane_advances: 16,
    the_first_link_of_a_chain_is_not_ordered: 14,
}
"""A seed that finds the bug only saves time."""


@pytest.mark.slow
@pytest.mark.parametrize("plant", _FIRST_SEEDS)
def test_random_histories_catch_a_planted_bug(
    plant: Callable[[pytest.MonkeyPatch], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    def run_seeds() -> None:
        for seed in range(_FIRST_SEEDS[plant], _FIRST_SEEDS[plant] + 40):
            history = History(seed)
            if plant is the_offsets_of_lanes_are_not_committed:  # only a restart in a backlog shows it
                history.backlog, history.lane_records, history.fault_probability = len(history.inputs), 1, 0.7
            run(history)

    plant(monkeypatch)
    with pytest.raises(Violation, match=SAME_RESULTS):
        run_seeds()
