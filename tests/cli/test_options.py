"""Tests that command lines are parsed the way joptsimple parses them."""

import pytest

from ottla.cli.java.exceptions import ToolExit
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.cli.kafka import console_consumer, consumer_groups, groups, topics

USAGE = Usage(console_consumer.__file__)


def parsed(*words: str) -> Options:
    return USAGE.parse(list(words))


def refused(*words: str) -> tuple[str, str]:
    with pytest.raises(OptionFailure) as raised:
        parsed(*words)
    return str(raised.value), raised.value.thrown


def test_a_value_follows_its_option_or_an_equals_sign() -> None:
    for words in (("--topic", "t"), ("--topic=t",), ("-topic", "t"), ("-topic=t",)):
        assert parsed(*words).text("topic") == "t"


def test_a_value_may_look_like_an_option() -> None:
    assert parsed("--topic", "--group").text("topic") == "--group"
    assert parsed("--topic", "-").text("topic") == "-"


def test_a_value_may_be_empty() -> None:
    assert parsed("--topic=", "--group", "").texts("topic") == [""]


def test_a_missing_value_is_an_error_only_at_the_end_of_the_line() -> None:
    assert refused("--topic") == (
        "Option topic requires an argument",
        "joptsimple.OptionMissingRequiredArgumentException",
    )


def test_unknown_options_are_rejected() -> None:
    assert refused("--bogus") == (
        "bogus is not a recognized option",
        "joptsimple.UnrecognizedOptionException",
    )
    assert refused("-bogus")[0] == "b is not a recognized option"


def test_abbreviated_options_are_rejected() -> None:
    assert refused("--top", "t")[0] == "top is not a recognized option"


def test_multiple_values_for_a_single_valued_option_are_rejected() -> None:
    options = parsed("--topic", "a", "--topic", "b")
    assert options.texts("topic") == ["a", "b"]
    with pytest.raises(OptionFailure, match="Found multiple arguments for option topic, but you asked"):
        options.text("topic")


def test_numbers_are_parsed_on_access() -> None:
    assert parsed("--partition", "+7").number("partition") == 7
    assert parsed().number("partition") is None
    for text in ("x", "1.0", "", " 1", "2147483648", "-2147483649"):
        options = parsed("--partition", text)
        with pytest.raises(OptionFailure, match=f"Cannot parse argument '{text}' of option partition"):
            options.number("partition")


def test_positional_arguments_are_kept() -> None:
    options = parsed("a", "--from-beginning", "b", "--", "--topic")
    assert options.has("from-beginning")
    assert options.rest == ["a", "b", "--topic"]


def test_the_next_option_is_not_consumed_as_an_optional_value() -> None:
    usage = Usage(consumer_groups.__file__)
    assert usage.parse(["--state", "Stable"]).text("state") == "Stable"
    assert usage.parse(["--state", "--list"]).texts("state") == []
    assert usage.parse(["--state"]).has("state")


def test_a_missing_required_option_is_an_error() -> None:
    usage = Usage(groups.__file__)
    with pytest.raises(OptionFailure, match=r"Missing required option\(s\) \[bootstrap-server\]") as raised:
        usage.parse(["--list"])
    assert raised.value.thrown == "joptsimple.MissingRequiredOptionsException"
    assert usage.parse(["--help"]).has("help")


def test_an_option_can_require_another_one() -> None:
    usage = Usage(topics.__file__, available_if={"topic-id": ("describe", "list")})
    assert usage.parse(["--describe", "--topic-id", "x"]).has("topic-id")
    with pytest.raises(OptionFailure, match=r"Option\(s\) \[topic-id\] are unavailable"):
        usage.parse(["--topic-id", "x"])


def test_an_error_is_printed_with_the_usage(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(ToolExit) as ended:
        USAGE.parse_or_exit(["--bogus"])
    assert ended.value.code == 1
    assert capsys.readouterr().err == f"bogus is not a recognized option\n{USAGE.text}"


def test_required_and_exclusive_options_are_checked(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(ToolExit):
        USAGE.require(parsed(), "topic")
    assert capsys.readouterr().err.startswith('Missing required argument "[topic]"\n')
    with pytest.raises(ToolExit):
        USAGE.exclude(parsed("--topic", "t", "--include", "i"), "topic", "include")
    message = 'Option "[topic]" can\'t be used with option "[include]"\n'
    assert capsys.readouterr().err.startswith(message)
    with pytest.raises(ToolExit):
        USAGE.require_one(parsed(), "topic", "include")
    message = "Exactly one of the following arguments is required: [topic], [include]\n"
    assert capsys.readouterr().err.startswith(message)
