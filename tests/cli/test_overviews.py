"""Tests for the tables that the overview commands print."""

import pytest

from ottla.cli.commands.status.cluster import as_json, screen
from ottla.cli.toolkit.output import format_size, render, styled, table
from ottla.ottla_command import ottla_command
from tests.overview.states import cluster


def test_columns_fit_their_contents_and_numbers_are_right_aligned() -> None:
    assert render([table(("NAME", "SIZE"), [("a-long-name", 5), ("b", 10_000)])]).splitlines() == [
        "NAME          SIZE",
        "a-long-name      5",
        "b            10000",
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
    assert "No problems found." in render(screen(cluster()))


def test_suggested_commands_are_printed_in_runnable_form() -> None:
    *_, suggestion = render(screen(cluster(leader=2))).splitlines()
    assert f"now for orders-0: {ottla_command('leader-election')} --bootstrap-server a:9092" in suggestion


def test_the_json_output_includes_the_findings() -> None:
    output = as_json(cluster(leader=None, isr=()))
    assert output["partitions"]["offline"] == ["orders-0"]
    assert output["findings"][0]["severity"] == "critical"
