"""Tests that benchmark measurements run in a fair order."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.cases.case import Case
from bench.harness.comparison import Comparison
from bench.harness.contenders import ApacheKafka, Contender
from bench.harness.figures import TIME, Figures
from bench.harness.results import KAFKA, OURS


def test_isolated_cases_share_a_setup_only_within_one_repetition(tmp_path: Path) -> None:
    starts = []

    @contextmanager
    def cluster(contender: Contender) -> Iterator[None]:
        starts.append(contender.title)
        yield

    def measure(contender: Contender) -> Figures:
        contender.enter_once("cluster", cluster(contender))
        return {TIME: 1}

    cases = [Case(title, measure, alone=True) for title in ("small", "large")]
    contenders = [Contender(tmp_path / "ours", 1), ApacheKafka(tmp_path / "theirs", 1)]
    Comparison(cases, contenders, repetitions=3).run(print)
    assert starts == [OURS, KAFKA] * 3
