"""Tests that the benchmark cases named in the docs exist."""

from bench.reports.highlights import MEMORY, START
from bench.sections import DEFAULT, chosen


def test_the_default_cases_exist_and_include_all_highlights() -> None:
    titles = {case.title for cases in chosen([], is_all=False).values() for case in cases}
    assert titles == DEFAULT >= {START.case, MEMORY.case}
