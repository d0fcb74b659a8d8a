"""`make budgets` fails when it should, and the budgets and the pages name cases that exist."""

from bench.budgets import judge
from bench.figures import CPU_PER_REQUEST, REQUESTS, Figure
from bench.highlights import HIGHLIGHTS
from bench.results import BUDGETS, OURS, Row, Summary
from bench.sections import DEFAULT, SECTIONS, chosen


def meets_a_budget_of_three(figure: Figure, found: float) -> bool:
    rows = [Row("", "produce", figure, {OURS: Summary.of([found])})]
    (verdict,) = judge(rows, {figure.name: {"produce": 3}}, lambda row: row.by[OURS].median)
    return verdict.holds()


def test_a_cost_may_be_as_high_as_its_budget() -> None:
    assert meets_a_budget_of_three(CPU_PER_REQUEST, 3)
    assert not meets_a_budget_of_three(CPU_PER_REQUEST, 3.1)


def test_a_rate_must_be_as_high_as_its_budget() -> None:
    assert meets_a_budget_of_three(REQUESTS, 3)
    assert not meets_a_budget_of_three(REQUESTS, 2.9)


def test_every_budget_belongs_to_a_case() -> None:
    titles = {case.title for section in SECTIONS.values() for case in section}
    budgeted = {case for budgets in BUDGETS.values() for cases in budgets.values() for case in cases}
    assert budgeted <= titles


def test_the_default_cases_exist_and_include_all_highlights() -> None:
    titles = {case.title for cases in chosen([], is_all=False).values() for case in cases}
    assert titles == DEFAULT >= {highlight.case for highlight in HIGHLIGHTS}
