"""Tests that `make bench ARGS=--docs` reports the measurements without overstating them."""

import re
import shutil
from pathlib import Path

import pytest
from tests.support.paths import ROOT

from bench.harness.figures import (
    BUSIEST_BROKER,
    CPU_OF_NODES,
    CPU_PER_RECORD,
    CPU_PER_REQUEST,
    MACHINE_CPU_PER_REQUEST,
    MACHINE_IDLE,
    P50,
    P99,
    RESIDENT,
    TIME,
    Figure,
    rounded,
)
from bench.harness.results import CONFLUENT, FASTSTREAM, KAFKA, OURS, QUIX, Results, Row, Summary
from bench.reports import documents

PAGES = ("README.md", "README.es.md", "docs/performance.md")
GENERATED = re.compile("<!-- make bench -->(.*?)<!-- end -->", re.DOTALL)
COMMITS = "offset commit, 8 connections"
SMALL = "a hospital of 200 beds, with fsync"


def row(section: str, case: str, figure: Figure, ours: float, theirs: float, flaw: str = "") -> Row:
    return Row(section, case, figure, {OURS: Summary.of([ours]), KAFKA: Summary.of([theirs], flaw)})


def hospital(case: str, ours: float, theirs: float, flaw: str = "") -> list[Row]:
    figures = (CPU_OF_NODES, P99, P50, BUSIEST_BROKER, MACHINE_IDLE, RESIDENT)
    return [row("A hospital", case, figure, ours, theirs, flaw) for figure in figures]


def libraries(section: str, case: str, costs: dict[str, float]) -> Row:
    return Row(section, case, CPU_PER_RECORD, {title: Summary.of([cost]) for title, cost in costs.items()})


def with_frameworks() -> list[Row]:
    handler = "process with a batch handler, empty"
    return [
        libraries("Python clients", "a Python client writes 100 B", {OURS: 3, CONFLUENT: 4}),
        libraries("Python clients", handler, {OURS: 20, CONFLUENT: 4, FASTSTREAM: 40}),
        libraries("Streams", "Streams: group_by and a mean per minute", {OURS: 40, KAFKA: 20, QUIX: 160}),
    ]


def results_of(rows: list[Row]) -> Results:
    start = row("Startup and idle", "start of a formatted node", TIME, 0.5, 4)
    rest = row("Startup and idle", "a node at rest", RESIDENT, 40, 1_200)
    return Results("2030-01-02", "1a2b3c4d", "a machine", "make bench", 3, [*rows, start, rest])


def written(results: Results, root: Path) -> dict[str, str]:
    """Return the text of each page, after an update of a copy."""
    (root / "docs/images").mkdir(parents=True)
    for page in PAGES:
        shutil.copy(ROOT / page, root / page)
    documents.update(results, root)
    return {page: (root / page).read_text("utf-8") for page in PAGES}


def test_the_hospital_table_shows_ratios_except_for_idle_time(tmp_path: Path) -> None:
    page = written(results_of(hospital(SMALL, 30, 20)), tmp_path)["docs/performance.md"]
    assert "| Ottla / Kafka | **1.5** | **1.5** | **1.5** | **1.5** | **1.5** |  |\n" in page


def test_the_pages_omit_the_ratio_for_a_lagging_peer_and_explain_why(tmp_path: Path) -> None:
    pages = written(results_of(hospital(SMALL, 30, 20, "it fell behind")), tmp_path)
    generated = [text for page in pages.values() for text in GENERATED.findall(page)]
    assert generated
    assert not any("1.5" in text or "1,5" in text for text in generated)
    assert f"- {SMALL}, Apache Kafka: it fell behind\n" in pages["docs/performance.md"]


def test_the_page_names_the_command_and_the_machine_but_no_date_or_commit(tmp_path: Path) -> None:
    pages = written(results_of(hospital(SMALL, 30, 20)), tmp_path)
    assert re.search(r"`make bench`, Apache Kafka \S+, a machine,", pages["docs/performance.md"])
    assert not re.search("2030-01-02|1a2b3c4d", pages["docs/performance.md"])


def test_hospital_results_show_the_range_across_runs(tmp_path: Path) -> None:
    results = results_of(hospital(SMALL, 30, 20))
    results.rows[0].by.update({OURS: Summary.of([60, 66, 63]), KAFKA: Summary.of([100, 60, 80])})
    pages = written(results, tmp_path)
    for text in ("60\N{EN DASH}66 %", "60\N{EN DASH}100 %", "| 0.60\N{EN DASH}1.1 |"):
        assert text in pages["docs/performance.md"]


def test_variants_of_a_workload_count_as_one_using_the_worst_result_for_ottla() -> None:
    rows = [
        row("Single requests", "fetch 100 B, 64 connections", CPU_PER_REQUEST, 30, 20),
        row("Single requests", "fetch 100 quiet partitions", CPU_PER_REQUEST, 10, 20),
    ]
    assert "in 2 of 3 workloads, and worse in 1." in documents.summary(results_of(rows))


def commits() -> Results:
    return results_of(
        [
            row("Single requests", f"{COMMITS}, {durability} fsync", figure, ours * factor, theirs * factor)
            for durability, ours, theirs in (("without", 30, 20), ("with", 40, 80))
            for figure, factor in ((CPU_PER_REQUEST, 1), (P50, 1), (MACHINE_CPU_PER_REQUEST, 2))
        ]
    )


def test_the_summary_compares_both_systems_with_fsync() -> None:
    assert "in 3 of 3 workloads" in documents.summary(commits())


def test_the_page_also_compares_each_system_with_its_own_default_durability(tmp_path: Path) -> None:
    page = written(commits(), tmp_path)["docs/performance.md"]
    assert f"| {COMMITS}: CPU per request | 40 µs | 20 µs | **2.0** |" in page
    assert f"| {COMMITS}, without fsync: CPU per request | 30 µs | 20 µs | **1.5** |" in page


def test_a_row_with_fsync_shows_the_cpu_time_of_the_whole_machine(tmp_path: Path) -> None:
    page = written(commits(), tmp_path)["docs/performance.md"]
    assert f"| {COMMITS}, with fsync: machine's CPU per request | 80 µs | 160 µs | 0.50 |" in page
    assert "without fsync: machine's" not in page


def test_the_chart_compares_process_with_faststream_and_streams_with_quix(tmp_path: Path) -> None:
    page = written(results_of(with_frameworks()), tmp_path)["docs/performance.md"]
    assert "in 5 of 5 workloads" in page

    chart = (tmp_path / "docs/images/performance.svg").read_text()
    bars = re.findall(r">([\d.]+)</text><text[^>]*>([^<]+)</text>\n", chart)
    assert bars[2:] == [("0.25", QUIX), ("0.50", FASTSTREAM), ("0.75", CONFLUENT)]


def test_the_tables_keep_the_ratios_to_the_plain_loop_and_to_java(tmp_path: Path) -> None:
    page = written(results_of(with_frameworks()), tmp_path)["docs/performance.md"]
    assert "| FastStream | Ottla / confluent-kafka | Ottla / FastStream |\n" in page
    assert "| 3.0 µs | 4.0 µs |  | 0.75 |  |\n" in page
    assert "| 20 µs | 4.0 µs | 40 µs | **5.0** | 0.50 |\n" in page
    assert "| Quix Streams | Ottla / Apache Kafka | Ottla / Quix Streams |\n" in page
    assert "| 40 µs | 20 µs | 160 µs | **2.0** | 0.25 |\n" in page


def test_the_readmes_show_figures_and_link_to_their_method(tmp_path: Path) -> None:
    pages = written(results_of([]), tmp_path)
    assert "4.0 s and 1,200 MB\n([measurements](docs/performance.md#" in pages["README.md"]
    assert "4,0 s y 1.200 MB\n([mediciones](docs/performance.md#" in pages["README.es.md"]


def test_the_pages_show_times_as_ranges(tmp_path: Path) -> None:
    results = results_of([])
    results.rows[0].by[OURS] = Summary.of([0.4, 0.3, 0.5])
    pages = written(results, tmp_path)
    for name in ("README.md", "README.es.md", "docs/performance.md"):
        assert "0.30\N{EN DASH}0.50 s" in pages[name].replace(",", ".")


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (0, "0"),
        (0.01316, "0.013"),
        (0.739, "0.74"),
        (4, "4.0"),
        (9.96, "10"),
        (271, "270"),
        (20_368, "20,000"),
    ],
)
def test_a_published_value_has_two_significant_digits(value: float, text: str) -> None:
    assert rounded(value) == text


def test_the_tables_and_the_chart_round_values_but_calculate_ratios_first(tmp_path: Path) -> None:
    rows = [row("Single requests", f"{COMMITS}, with fsync", CPU_PER_REQUEST, 274, 106)]
    assert "| 270 µs | 110 µs | **2.6** |" in written(results_of(rows), tmp_path)["docs/performance.md"]
    assert ">2.6</text>" in (tmp_path / "docs/images/performance.svg").read_text()


def test_a_ratio_that_rounds_to_one_is_not_bold(tmp_path: Path) -> None:
    page = written(results_of(hospital(SMALL, 104, 100)), tmp_path)["docs/performance.md"]
    assert "| Ottla / Kafka | 1.0 |" in page


def test_the_page_names_a_peer_that_was_skipped(tmp_path: Path) -> None:
    results = results_of([])
    results.absent[QUIX] = "it is not installed"
    assert "- Quix Streams: it is not installed\n" in written(results, tmp_path)["docs/performance.md"]


def test_a_page_with_missing_markers_is_an_error(tmp_path: Path) -> None:
    written(results_of([]), tmp_path)
    (tmp_path / "README.md").write_text("It is light.")
    with pytest.raises(ValueError, match=r"README\.md has 0 sections"):
        documents.update(results_of([]), tmp_path)
