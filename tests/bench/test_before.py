from pathlib import Path

from bench.before import BEFORE, Before, slower
from bench.cases.case import Case
from bench.comparison import Comparison
from bench.contenders import Contender
from bench.figures import CPU_PER_REQUEST, REQUESTS, Figure, Figures
from bench.results import OURS, Row, Summary

from tests.support.paths import ROOT, sources


def row(figure: Figure, before: float, now: float) -> Row:
    return Row("Requests", figure.unit, figure, {OURS: Summary.of([now]), BEFORE: Summary.of([before])})


def test_a_row_is_slower_if_its_cost_rises_or_its_rate_falls() -> None:
    assert [*slower([row(CPU_PER_REQUEST, 10, 12), row(REQUESTS, 12, 10)])] == [
        "µs, CPU per request: 12.0 µs instead of 10.0 µs",
        "/s, requests: 10.0 /s instead of 12.0 /s",
    ]


def test_noise_and_gains_are_not_slower() -> None:
    assert not [*slower([row(CPU_PER_REQUEST, 100, 109), row(REQUESTS, 10, 12)])]


def test_each_contender_starts_its_own_sources(tmp_path: Path) -> None:
    started: list[str] = []

    def measure(_: Contender) -> Figures:
        started.append(sources())
        return {}

    contenders = [Contender(tmp_path / "now", 1), Before(tmp_path / "before", 1, Path("/old"))]
    Comparison([Case("start", measure)], contenders, 1).run(lambda _: None)
    assert [*dict.fromkeys(started)] == [str(ROOT / "src"), "/old/src"]


def test_other_libraries_are_not_measured_twice(tmp_path: Path) -> None:
    cases = [Case("write", lambda _: {}, library=library) for library in (OURS, "aiokafka")]
    comparison = Comparison(cases, [Contender(tmp_path, 1), Before(tmp_path, 1, tmp_path)], 1)
    assert [each.subject for each in comparison.measurements] == [OURS, BEFORE, "aiokafka"]
