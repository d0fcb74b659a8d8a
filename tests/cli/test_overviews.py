"""Command lines and tables of the overview commands."""

import pytest

from ottla.cli.commands.cluster import as_json, screen
from ottla.cli.shared.overview.options import UsageError, parse, wants_overview
from ottla.cli.shared.overview.table import Colour, Paint, size_text, table
from ottla.ottla_command import ottla_command
from tests.overview.states import cluster


def test_watch_accepts_an_interval() -> None:
    assert parse(["--watch"]).interval_s == 2.0
    assert parse(["--watch", "0.5", "h:1"]).interval_s == 0.5
    assert parse(["--watch", "h:1"]).bootstrap == "h:1"


@pytest.mark.parametrize("words", [["--watch=x"], ["here"], ["--bogus"], ["--command-config"]])
def test_invalid_arguments_are_refused(words: list[str]) -> None:
    with pytest.raises(UsageError):
        parse(words)


def test_arguments_are_a_name_and_an_address() -> None:
    asked = parse(["orders", "h:1"], named=True)
    assert (asked.name, asked.bootstrap) == ("orders", "h:1")


def test_an_option_of_the_kafka_tool_selects_that_tool() -> None:
    assert wants_overview(["orders", "--watch=3", "--json"])
    assert not wants_overview(["--bootstrap-server", "h:1", "--list"])


def test_columns_fit_their_contents_and_numbers_are_right_aligned() -> None:
    assert table(("NAME", "SIZE"), [("a-long-name", 5), ("b", 10_000)]) == [
        "NAME          SIZE",
        "a-long-name      5",
        "b            10000",
    ]


def test_colours_do_not_affect_column_widths() -> None:
    painted = Paint(on=True)("up", Colour.GREEN)
    assert table(("STATE", "ID"), [(painted, 1)]) == ["STATE  ID", f"{painted}      1"]


@pytest.mark.parametrize(
    ("size", "text"), [(0, "0 B"), (999, "999 B"), (1_000, "1.0 kB"), (99_960, "100 kB"), (999_600, "1.0 MB")]
)
def test_a_size_has_three_digits_and_a_unit(size: int, text: str) -> None:
    assert size_text(size) == text


def test_the_screen_of_a_healthy_cluster_shows_no_problems() -> None:
    assert "No problems found." in screen(cluster(), Paint(on=False))


def test_the_screen_makes_suggested_commands_runnable() -> None:
    *_, suggestion = screen(cluster(leader=2), Paint(on=False))
    assert f"To do it now: {ottla_command('leader-election')} --bootstrap-server a:9092" in suggestion


def test_the_json_output_has_the_findings() -> None:
    output = as_json(cluster(leader=None, isr=()))
    assert output["partitions"]["offline"] == ["orders-0"]
    assert output["findings"][0]["severity"] == "bad"
