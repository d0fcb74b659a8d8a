from bench.documents import sections
from bench.figures import CPU_PER_REQUEST, REQUESTS, Figure
from bench.results import KAFKA, OURS, Results, Row, Summary

BEFORE = "\n### Single requests\n\nold requests\n\n### Latency\n\nold latency\n\n"


def results(figure: Figure, ours: float, kafka: float) -> Results:
    by = {OURS: Summary.of([ours]), KAFKA: Summary.of([kafka])}
    return Results("2026-01-01", "two cores", "make bench", 1, rows=[Row("Latency", "produce", figure, by)])


def test_sections_that_were_not_measured_keep_their_tables() -> None:
    text = sections(results(CPU_PER_REQUEST, 1, 4), BEFORE)
    assert text.startswith("### Single requests\n\nold requests\n\n### Latency\n\n| What |")
    assert "old latency" not in text
    assert "2026-01-01" in text


def test_unchanged_results_do_not_change_the_page() -> None:
    measured = results(CPU_PER_REQUEST, 1, 4)
    text = sections(measured, BEFORE)
    assert sections(measured, f"\n{text}\n") == text


def test_a_ratio_is_bold_if_apache_kafka_is_better() -> None:
    assert "| 0.50 |" in sections(results(CPU_PER_REQUEST, 1, 2), "")
    assert "| **2.00** |" in sections(results(CPU_PER_REQUEST, 2, 1), "")
    assert "| **0.50** |" in sections(results(REQUESTS, 1, 2), "")
