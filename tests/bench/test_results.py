from pathlib import Path

import pytest
from bench.figures import CPU_PER_REQUEST, CPU_TIME, REQUESTS, RESTART, STOP, shown
from bench.results import Results, Row, Summary, main_figures


def row(**by: list[float]) -> Row:
    return Row(
        "Requests", "produce", CPU_PER_REQUEST, {title: Summary.of(each) for title, each in by.items()}
    )


def test_the_spread_is_the_largest_deviation_relative_to_the_median() -> None:
    assert Summary.of([90, 100, 130]) == Summary(100, 0.3, [90, 100, 130])


def test_a_ratio_compares_the_medians() -> None:
    assert row(Ottla=[1, 2, 90], Kafka=[4, 4, 5]).ratio("Ottla", "Kafka") == 0.5


def test_there_is_no_ratio_without_a_measurement() -> None:
    assert row(Ottla=[1]).ratio("Ottla", "Kafka") is None


def test_results_are_read_as_they_were_written(tmp_path: Path) -> None:
    results = Results(
        "2026-01-01", "two cores", "make bench", 3, {"loopback": "3 GB/s"}, [row(Ottla=[1.5, 2.5])]
    )
    results.write(tmp_path / "results.json")
    assert Results.read(tmp_path / "results.json") == results


def test_the_main_figures_are_the_first_two_of_each_case() -> None:
    def rows(case: str, count: int) -> list[Row]:
        return [Row("Requests", case, REQUESTS, {"Ottla": Summary.of([at])}) for at in range(count)]

    few, many = rows("few", 1), rows("many", 3)
    assert [*main_figures(few + many)] == few + many[:2]


def test_a_figure_with_a_goal_is_a_main_figure() -> None:
    rows = [Row("Size", "three nodes, 20,000 partitions", figure, {}) for figure in (CPU_TIME, STOP, RESTART)]
    assert [*main_figures(rows)] == rows


@pytest.mark.parametrize(
    ("value", "text"), [(12_345.6, "12,346"), (45.67, "45.7"), (1.234, "1.23"), (0.01234, "0.012")]
)
def test_numbers_are_rounded_to_significant_digits(value: float, text: str) -> None:
    assert shown(value) == text
