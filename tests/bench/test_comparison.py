import warnings
from contextlib import closing
from itertools import count
from pathlib import Path

import pytest
from bench.cases.case import Case
from bench.comparison import Comparison
from bench.contenders import Contender
from bench.figures import TIME, Figures, Unrepresentative
from bench.results import KAFKA, OURS


def counted_passes(contender: Contender) -> list[float]:
    """Return the numbers of the passes whose results two repetitions keep."""
    passes = count(1)
    comparison = Comparison([Case("start", lambda _: {TIME: next(passes)})], [contender], 2)
    comparison.run(lambda _: None)
    (row,) = comparison.rows("Start")
    return [*row.by[OURS].values]


def test_a_short_first_pass_only_warms_the_machine(tmp_path: Path) -> None:
    assert counted_passes(Contender(tmp_path, scale=1)) == [2, 3]


def test_a_peer_is_summarized_without_the_measurements_in_which_it_fell_behind(tmp_path: Path) -> None:
    passes = count(1)

    def measure(_: Contender) -> Figures:
        if (number := next(passes)) == 2:
            warnings.warn("it fell behind", Unrepresentative, stacklevel=1)
        return {TIME: number}

    comparison = Comparison([Case("start", measure, library=KAFKA)], [Contender(tmp_path, scale=0)], 3)
    comparison.run(lambda _: None)
    assert comparison.rows("Start")[0].by[KAFKA].values == [1, 3]


@pytest.mark.integration
def test_a_case_does_not_wait_for_the_warm_up_of_the_nodes_of_another_case(tmp_path: Path) -> None:
    cases = [
        Case("shared", lambda contender: {TIME: len(contender.shared().pids())}),
        Case("own", lambda contender: {TIME: len(contender.used_pids())}),
    ]
    with closing(Contender(tmp_path, scale=0)) as contender:
        contender.warm_up_cpu_s = 0
        comparison = Comparison(cases, [contender], 1)
        comparison.run(lambda _: None)
    assert [row.by[OURS].median for row in comparison.rows("Start")] == [1, 0]


def test_a_long_first_pass_counts(tmp_path: Path) -> None:
    assert counted_passes(Contender(tmp_path, scale=0)) == [1, 2]
