from xml.etree import ElementTree

from bench.chart import chart
from bench.documents import sections, summary
from bench.figures import CPU_PER_REQUEST, REQUESTS, Figure
from bench.results import CONFLUENT, KAFKA, OURS, Results, Row, Summary
from bench.sizing import per_core
from bench.standings import behind


def row(figure: Figure, ours: float, theirs: float, case: str = "produce", peer: str = KAFKA) -> Row:
    return Row("Latency", case, figure, {OURS: Summary.of([ours]), peer: Summary.of([theirs])})


def results(*rows: Row) -> Results:
    return Results("2026-01-01", "two cores", "make bench", 1, rows=[*rows])


def test_a_ratio_is_bold_if_the_peer_is_better() -> None:
    assert "| 0.50 |" in sections(results(row(CPU_PER_REQUEST, 1, 2)))
    assert "| **2.00** |" in sections(results(row(CPU_PER_REQUEST, 2, 1, peer=CONFLUENT)))
    assert "| **0.50** |" in sections(results(row(REQUESTS, 1, 2)))


def test_a_case_is_marked_if_the_peer_was_not_yet_warm() -> None:
    both = results(row(REQUESTS, 1, 2, "warm"), row(REQUESTS, 1, 2, "cold"))
    both.cold.append("cold")
    assert [line[:6] for line in sections(both).splitlines() if "†" in line] == ["| cold"]


def test_the_cases_that_a_peer_wins_are_listed_with_the_largest_difference_first() -> None:
    rows = [row(CPU_PER_REQUEST, 2, 1, "twice"), row(REQUESTS, 9, 1, "won"), row(REQUESTS, 1, 3, "a third")]
    assert [each.case for each in behind(rows)] == ["a third", "twice"]
    assert "in 2 of 3 cases" in summary(results(*rows))


def test_a_case_is_lost_if_the_peer_wins_its_second_figure() -> None:
    rate = row(REQUESTS, 1, 2)
    assert behind([row(CPU_PER_REQUEST, 1, 2), rate]) == [rate]


def test_a_core_serves_as_many_requests_as_fit_into_a_second() -> None:
    ((_, rate),) = per_core([row(CPU_PER_REQUEST, 30, 1, "produce 100 B, 64 connections")])
    assert rate == "33,000 /s"


def test_the_bars_of_a_chart_are_as_long_as_their_costs() -> None:
    drawn = ElementTree.fromstring(chart([("a < b", 2), ("c", 0.5)]))
    long, short = (float(bar.attrib["width"]) for bar in drawn.findall("{*}rect"))
    assert long == 4 * short
