"""Tests for the tables that the overview commands print."""

from dataclasses import replace
from uuid import UUID

import pytest

from ottla.cli.commands import transactions
from ottla.cli.commands.status.cluster import as_json, screen
from ottla.cli.commands.topics import show as topics
from ottla.cli.terminal.output import render, styled, table
from ottla.cli.terminal.search_summary import describe_skipped_topics
from ottla.client.core.admin.topics import DescribedPartition
from ottla.ottla_command import ottla_command
from ottla.overview.phrases import format_size
from ottla.overview.topics import PartitionState, TopicsState
from ottla.overview.transactions import HeldPartition, OpenTransaction, TransactionsState
from ottla.protocol.ids import TopicPartition
from tests.overview.states import cluster


def test_columns_fit_their_contents_and_numbers_are_right_aligned() -> None:
    assert render([table(("NAME", "SIZE"), [("a-long-name", 5), ("b", 10_000)])]).splitlines() == [
        "NAME          SIZE",
        "a-long-name      5",
        "b            10000",
    ]


def test_wide_characters_and_coloured_cells_stay_aligned(monkeypatch: pytest.MonkeyPatch) -> None:
    screen = [
        table(("NAME", "LAG", "X"), [("患者名", styled("7", "red"), None), (styled("a", "red"), 1234, "x")])
    ]
    assert render([*screen]).splitlines() == ["NAME     LAG  X", "患者名     7", "a       1234  x"]

    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    assert render([*screen]).splitlines()[1:] == [
        "患者名     \x1b[31m7\x1b[0m",
        "\x1b[31ma\x1b[0m       1234  x",
    ]


@pytest.mark.parametrize("cell", ["long " * 500 + "end", "[red]a[/b] :smile:"], ids=["long", "markup"])
def test_data_is_printed_unchanged(cell: str) -> None:
    lines = render([table(["NAME"], [[cell]]), styled(cell, "red"), cell]).splitlines()
    assert lines == ["NAME", cell, cell, cell]


def test_terminal_control_characters_in_a_cell_are_escaped() -> None:
    assert render([table(["NAME"], [["\x1b[2J\n"]])]) == "NAME\n\\x1b[2J\\n"


@pytest.mark.parametrize(
    ("size", "text"), [(0, "0 B"), (999, "999 B"), (1_000, "1.0 kB"), (99_960, "100 kB"), (999_600, "1.0 MB")]
)
def test_sizes_are_formatted_with_three_digits_and_a_unit(size: int, text: str) -> None:
    assert format_size(size) == text


def test_a_healthy_cluster_shows_no_problems() -> None:
    assert "No problems found." in render(screen(replace(cluster(), min_isr={"orders": 1})))


def test_a_single_topic_is_counted_in_the_singular() -> None:
    assert "Cluster id: 1 partition in 1 topic\n" in render(screen(cluster()))


def test_suggested_commands_are_printed_in_runnable_form() -> None:
    *_, suggestion = render(screen(cluster(leader=2))).splitlines()
    assert f"now for orders-0: {ottla_command('leader-election')} --bootstrap-server a:9092" in suggestion


def test_the_json_output_includes_the_findings() -> None:
    output = as_json(cluster(leader=None, isr=()))
    assert output["partitions"]["offline"] == ["orders-0"]
    assert output["findings"][0]["severity"] == "critical"


def test_only_healthy_topics_that_start_with_an_underscore_are_folded() -> None:
    def partitions(name: str, leader: int | None) -> list[PartitionState]:
        described = DescribedPartition(0, leader, (1,), (1,), None, None)
        return [PartitionState(TopicPartition(name, 0), described, start=0, end=1, size=70)]

    leaders = {"__consumer_offsets": 1, "_offline": None, "_schemas": 1, "ward-changelog": 1}
    state = TopicsState(
        "a:9092", {name: partitions(name, leader) for name, leader in leaders.items()}, is_one=False
    )

    _, *rows, _, count = render(topics.screen(state)).splitlines()
    assert [row.split()[0] for row in rows] == ["_offline", "ward-changelog"]
    assert count == "Not shown: 2 healthy topics whose names start with _. --json lists all topics."
    assert list(topics.as_json(state)) == list(leaders)


@pytest.mark.parametrize(
    ("names", "text"),
    [
        (["_a"], "1 whose name starts with _"),
        (["_a", "__b", "c-changelog", "mm2-d"], "c-changelog, mm2-d, and 2 whose names start with _"),
    ],
)
def test_a_search_only_counts_skipped_topics_that_start_with_an_underscore(
    names: list[str], text: str
) -> None:
    assert describe_skipped_topics(names).startswith(f"Skipped internal topics: {text}. ")


def test_transactions_with_long_ids_and_many_partitions_fit_in_80_columns() -> None:
    held = [
        HeldPartition(TopicPartition("ward-monitor-pulses-changelog", n), 1_234_567, 12) for n in range(6)
    ]
    name = f"ward-monitor-{UUID(int=0)}-1"
    transaction = OpenTransaction(name, 1, "PrepareCommit", 65_000, 900_000, tuple(held))

    lines = render(transactions.screen(TransactionsState([transaction], "a:9092"))).splitlines()
    assert lines[:3] == [
        name,
        "  PrepareCommit for 65 s (timeout: 15 min)",
        "  blocks ward-monitor-pulses-changelog-0 from offset 1,234,567 (12 records)",
    ]
    assert len(lines) == 8
    assert max(map(len, lines)) <= 80
