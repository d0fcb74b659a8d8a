from xml.etree import ElementTree

from bench.chart import chart
from bench.documents import sections, summary
from bench.figures import CPU_PER_REQUEST, REQUESTS, Figure
from bench.highlights import HIGHLIGHTS
from bench.results import CONFLUENT, KAFKA, OURS, Results, Row, Summary
from bench.sections import DEFAULT, chosen
from bench.sizing import capacities
from bench.standings import standings


def row(figure: Figure, ours: float, theirs: float, case: str = "produce", peer: str = KAFKA) -> Row:
    return Row("Latency", case, figure, {OURS: Summary.of([ours]), peer: Summary.of([theirs])})


def results(*rows: Row) -> Results:
    return Results("2026-01-01", "two cores", "make bench", 1, rows=[*rows])


def test_a_ratio_is_bold_if_the_peer_is_better() -> None:
    assert "| 0.50 |" in sections(results(row(CPU_PER_REQUEST, 1, 2)))
    assert "| **2.00** |" in sections(results(row(CPU_PER_REQUEST, 2, 1, peer=CONFLUENT)))
    assert "| **0.50** |" in sections(results(row(REQUESTS, 1, 2)))


def test_a_case_in_which_the_peer_fell_behind_has_no_ratio_and_counts_in_no_summary() -> None:
    late = row(CPU_PER_REQUEST, 1, 3_000, "late")
    late.by[KAFKA] = Summary.of([3_000], "it fell behind")
    both = results(row(CPU_PER_REQUEST, 1, 2), late)
    assert "| 3,000 µs |  |" in sections(both)
    assert "- late, Apache Kafka: it fell behind" in sections(both)
    assert "in 1 of 1 cases" in summary(both)


def test_the_standings_begin_with_the_best_case() -> None:
    rows = [row(CPU_PER_REQUEST, 2, 1, "twice"), row(REQUESTS, 9, 1, "won"), row(REQUESTS, 1, 3, "a third")]
    assert [found.case for found in standings(rows)] == ["won", "twice", "a third"]
    assert "in 1 of 3 cases, and its peer in 2." in summary(results(*rows))


def test_a_case_is_lost_if_the_peer_wins_its_second_figure() -> None:
    rate = row(REQUESTS, 1, 2)
    assert standings([row(CPU_PER_REQUEST, 1, 2), rate]) == [rate]


def test_a_core_serves_as_many_requests_as_fit_into_a_second() -> None:
    ((_, rate, _),) = capacities([row(CPU_PER_REQUEST, 30, 1, "produce 100 B, 64 connections")])
    assert rate == "33,000 /s"


def test_the_default_cases_exist_and_include_all_highlights() -> None:
    titles = {case.title for cases in chosen([], is_all=False).values() for case in cases}
    assert titles == set(DEFAULT) >= {highlight.case for highlight in HIGHLIGHTS}


def test_the_bars_of_a_chart_are_as_long_as_their_costs() -> None:
    drawn = ElementTree.fromstring(chart([("a < b", 2), ("c", 0.5)]))
    long, short = (float(bar.attrib["width"]) for bar in drawn.findall("{*}rect"))
    assert long == 4 * short
