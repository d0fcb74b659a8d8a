"""Tests for telling UTF-16 without a byte order mark from UTF-8 that contains NUL."""

import pytest

from ottla.config.text_files import InvalidFile, decode_text


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", ["a=1\n", "1\r\n", "Юлия\n" * 2, "Юлия\r\n"])
def test_utf_16_without_a_mark_is_rejected_as_a_whole_and_line_by_line(text: str, encoding: str) -> None:
    content = text.encode(encoding)
    with pytest.raises(InvalidFile, match="Save it as UTF-8"):
        decode_text(content, "a")
    with pytest.raises(InvalidFile, match="Save it as UTF-8"):
        [decode_text(line, "a") for line in content.splitlines()]


@pytest.mark.parametrize("text", ["k\0v\0x", "key\0", "José\0\n", "\0value", "\0k\0v", "padded\0\0\0"])
def test_nul_may_separate_or_pad_values(text: str) -> None:
    assert decode_text(text.encode(), "a") == text
