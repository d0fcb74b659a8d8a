"""Command lines with subcommands are parsed and explained like by argparse4j."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.cli.java.argparse4j.grammar import Argument, Command, ExclusiveGroup, Kind, ParsedArguments
from ottla.cli.java.argparse4j.help_text import error_text, help_text, usage
from ottla.cli.java.argparse4j.justify import justify
from ottla.cli.java.argparse4j.parser import ArgumentFailure, HelpAsked, parse, suggestions

WHERE = ExclusiveGroup(
    (Argument(("--server", "-s"), "A server."), Argument(("--controller", "-C"), "A controller."))
)
GRAMMAR = Command(
    "A tool.",
    commands={
        "show": Command(
            "Show something.",
            (
                WHERE,
                Argument(("--id", "-i"), "Whose.", Kind.NUMBER, required=True),
                Argument(("--name",), "More.", Kind.LIST),
                Argument(("--dry-run",), "Do not.", Kind.FLAG),
            ),
        ),
        "shake": Command("Shake it.", (ExclusiveGroup(WHERE.arguments, required=True),)),
    },
)


def parsed(*words: str) -> ParsedArguments:
    return parse("tool", GRAMMAR, list(words))


def refused(*words: str) -> str:
    with pytest.raises(ArgumentFailure) as raised:
        parsed(*words)
    return str(raised.value)


def test_a_value_can_be_given_in_four_ways() -> None:
    for words in (("--id", "7"), ("--id=7",), ("-i", "7"), ("-i7",)):
        assert parsed("show", *words).number("id") == 7


def test_unique_prefixes_of_names_are_accepted() -> None:
    given = parsed("show", "--i", "7", "--dry")
    assert given.command == "show"
    assert given.has("dry-run")
    assert refused("sh") == "ambiguous command: sh could match shake, show"


def test_a_negative_number_is_a_value() -> None:
    assert parsed("show", "--id", "-7").number("id") == -7


def test_repeated_options_keep_their_order() -> None:
    assert parsed("show", "-i", "1", "--name", "a", "--name=b").texts("name") == ["a", "b"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ((), "too few arguments"),
        (("bogus",), "invalid choice: 'bogus' (choose from 'show', 'shake')"),
        (("--bogus",), "unrecognized arguments: '--bogus'"),
        (("show",), "argument --id/-i is required"),
        (("show", "--id"), "argument --id/-i: expected one argument"),
        (("show", "--id", "--name"), "argument --id/-i: expected one argument"),
        (
            ("show", "--id", "x"),
            "argument --id/-i: could not convert 'x' to Integer (For input string: \"x\")",
        ),
        (("show", "-i", "1", "more"), "unrecognized arguments: 'more'"),
        (("show", "--dry-run=yes"), "argument --dry-run: ignore implicit argument 'yes'"),
        (("show", "-s", "a", "-C", "b"), "argument --controller/-C: not allowed with argument --server/-s"),
        (("shake",), "one of the arguments --server/-s --controller/-C is required"),
    ],
)
def test_invalid_command_lines_are_refused(words: tuple[str, ...], message: str) -> None:
    assert refused(*words) == message


def test_help_works_although_required_options_are_missing() -> None:
    with pytest.raises(HelpAsked, match="Show something") as raised:
        parsed("--help")
    assert str(raised.value) == help_text("tool", GRAMMAR)
    with pytest.raises(HelpAsked, match="usage: tool show"):
        parsed("show", "-h")


def test_required_options_have_no_brackets_in_the_usage() -> None:
    assert usage("tool", GRAMMAR) == "usage: tool [-h] {show,shake} ...\n"
    assert usage("tool", GRAMMAR.commands["show"], "show") == (
        "usage: tool show [-h] --id ID [--name NAME] [--dry-run] [--server SERVER |\n"
        "            --controller CONTROLLER]\n"
    )


def test_an_error_suggests_similar_words() -> None:
    assert error_text("tool", "no", ["show"]) == "tool: error: no\n\nDid you mean:\n\tshow\n"


@pytest.mark.parametrize(
    ("word", "near"),
    [
        ("cluster", ["cluster-id"]),
        ("clster-id", ["cluster-id"]),
        ("register", ["unregister"]),
        ("lust-endpoints", ["list-endpoints"]),
        ("id", []),
        ("lst", []),
        ("bogus", []),
    ],
)
def test_similar_words_are_suggested(word: str, near: list[str]) -> None:
    assert suggestions(word, ["cluster-id", "unregister", "list-endpoints"]) == near


def test_spaces_in_the_middle_are_widened_first() -> None:
    assert justify("a bb ccc dddd eeeee", 13).splitlines() == ["a   bb    ccc", "dddd eeeee"]
    assert justify("see --the-option", 9).splitlines() == ["see    --", "the-", "option"]


@given(st.lists(st.from_regex(r"[a-z]{1,10}", fullmatch=True), max_size=30), st.integers(12, 60))
def test_justified_lines_have_the_full_width_and_all_words(words: list[str], width: int) -> None:
    lines = justify(" ".join(words), width).split("\n")
    assert " ".join(lines).split() == words
    assert all(len(line) == width for line in lines[:-1] if " " in line)
    assert all(len(line) <= width for line in lines)
