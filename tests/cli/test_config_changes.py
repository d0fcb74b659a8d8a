"""Tests for parsing `--add-config` and similar options."""

from pathlib import Path

import pytest

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.java.joptsimple import Usage
from ottla.cli.kafka import configs
from ottla.cli.kafka.configs.changes import Changes, changes


def asked(*words: str) -> Changes:
    return changes(Usage(configs.__file__).parse(list(words)))


@pytest.mark.parametrize(
    ("text", "added"),
    [
        ("a=1", {"a": "1"}),
        ("a=1,b=2,", {"a": "1", "b": "2"}),
        ("a = [1,2] , b=3", {"a": "1,2", "b": "3"}),
        ("a=[x=1,y=2]", {"a": "x=1,y=2"}),
        ("a=[]", {"a": ""}),
    ],
)
def test_values_in_brackets_may_contain_commas(text: str, added: dict[str, str]) -> None:
    assert asked("--add-config", text).added == added


@pytest.mark.parametrize("text", ["a", "a=1,b", "a=1=2", ""])
def test_invalid_pairs_are_rejected(text: str) -> None:
    with pytest.raises(IllegalArgument, match="Invalid entity config: all configs to be added must be"):
        asked("--add-config", text)


def test_invalid_characters_in_a_key_are_rejected() -> None:
    with pytest.raises(IllegalArgument, match="Invalid character found for config key: a b"):
        asked("--add-config", "a b=1")


def test_the_command_line_overrides_the_file(tmp_path: Path) -> None:
    file = tmp_path / "configs"
    file.write_text("a=1\nb=2\n")
    found = asked("--add-config-file", str(file), "--add-config", "b=3")
    assert found.added == {"a": "1", "b": "3"}


def test_delete_config_accepts_a_list_or_repeated_options() -> None:
    assert asked("--delete-config", "a, b,", "--delete-config", "c").deleted == ["a", "b", "c"]
