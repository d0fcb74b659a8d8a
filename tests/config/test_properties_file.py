"""Properties files are read and written the same way as in java.util.Properties."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.config.properties_file import format_properties, parse_properties

TEXT = st.text(st.characters(exclude_categories=["Cs"]), min_size=1, max_size=12)


@pytest.mark.parametrize(
    ("line", "key", "value"),
    [
        ("a=b", "a", "b"),
        ("  a : b ", "a", "b "),
        ("a b", "a", "b"),
        ("a\\ b = c=d", "a b", "c=d"),
        ("a", "a", ""),
        ("a=\\u00e4\\t\\x", "a", "ä\tx"),
        ("a=b\\\n   c", "a", "bc"),
        ("a=b\\\\", "a", "b\\"),
    ],
)
def test_lines_are_split_as_in_java(line: str, key: str, value: str) -> None:
    assert parse_properties(line.encode()) == {key: value}


def test_comments_and_blank_lines_are_ignored() -> None:
    assert parse_properties(b"# a=b\n! c=d\n\n  \r\ne=f") == {"e": "f"}


def test_the_last_value_of_a_repeated_key_wins() -> None:
    assert parse_properties(b"a=b\na=c") == {"a": "c"}


def test_a_malformed_escape_is_rejected() -> None:
    with pytest.raises(ValueError, match="Malformed"):
        parse_properties(b"a=\\u12")


@given(st.dictionaries(TEXT, TEXT))
def test_properties_survive_a_round_trip(properties: dict[str, str]) -> None:
    assert parse_properties(format_properties(properties, 0)) == properties


def test_a_character_above_u_ffff_is_written_as_a_surrogate_pair() -> None:
    assert format_properties({"a": "ñ🚑"}, 0).endswith(b"a=\\u00F1\\uD83D\\uDE91\n")


def test_a_path_that_is_not_utf_8_survives_a_round_trip() -> None:
    assert parse_properties(format_properties({"a": "a\udcf1o"}, 0)) == {"a": "a\udcf1o"}


def test_the_file_starts_with_an_empty_comment_and_a_timestamp() -> None:
    assert format_properties({"b": "2", "a": "1"}, 1_772_668_800_000) == (
        b"#\n#Thu Mar 05 00:00:00 UTC 2026\na=1\nb=2\n"
    )
