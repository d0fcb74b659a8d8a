from bench.budgets import Verdict, above_limits, judge, least
from bench.contenders import BarePython
from bench.figures import CPU_PER_REQUEST, LOOP_PAUSE, REQUESTS, RESIDENT, Figure
from bench.results import BUDGETS, OURS, Row, Summary
from bench.sections import SECTIONS


def row(figure: Figure, ours: list[float], bare: list[float]) -> Row:
    return Row("", "produce", figure, {OURS: Summary.of(ours), BarePython.title: Summary.of(bare)})


def beside_bare(measured: Row) -> float | None:
    return least(measured, BarePython.title)


def verdict(figure: Figure, found: float) -> Verdict:
    (only,) = judge([row(figure, [found], [1])], {figure.name: {"produce": 3}}, beside_bare)
    return only


def test_the_lowest_of_several_measurements_counts() -> None:
    assert beside_bare(row(CPU_PER_REQUEST, [90, 30, 45], [10, 15, 80])) == 3


def test_a_cost_may_be_as_high_as_its_budget() -> None:
    assert verdict(CPU_PER_REQUEST, 3).holds()
    assert not verdict(CPU_PER_REQUEST, 3.1).holds()


def test_a_rate_must_be_as_high_as_its_budget() -> None:
    assert verdict(REQUESTS, 3).holds()
    assert not verdict(REQUESTS, 2.9).holds()


def test_a_budget_can_have_a_tolerance() -> None:
    assert verdict(CPU_PER_REQUEST, 3.9).holds(tolerated=4 / 3)
    assert not verdict(CPU_PER_REQUEST, 4.1).holds(tolerated=4 / 3)


def test_a_figure_without_a_budget_is_not_checked() -> None:
    assert not [*judge([row(RESIDENT, [9], [1])], {"CPU per request": {"produce": 3}}, beside_bare)]


def test_an_absolute_budget_is_in_the_unit_of_its_figure() -> None:
    title = "a new segment with 200,000 producer ids"
    rows = [Row("", title, LOOP_PAUSE, {OURS: Summary.of([pause_ms])}) for pause_ms in (99, 101)]
    assert [*map(str, above_limits(rows))] == [f"{title}, longest pause: 101.00 ms, budget at most 100 ms"]


def test_every_budget_belongs_to_a_case() -> None:
    titles = {case.title for section in SECTIONS.values() for case in section}
    budgeted = {case for budgets in BUDGETS.values() for cases in budgets.values() for case in cases}
    assert budgeted <= titles
