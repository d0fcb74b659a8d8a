"""JSON files of the tools."""

import pytest

from ottla.cli.shared.json_values import first_value


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("", "The input string shouldn't be empty"),
        ("{", "The input string is not a valid JSON: Expecting property name"),
    ],
)
def test_a_file_without_json_is_refused_with_the_reason(text: str, reason: str) -> None:
    with pytest.raises(ValueError, match=f"^{reason}"):
        first_value(text)
