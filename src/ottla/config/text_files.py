"""Decodes the files that people save. They must be UTF-8, because guessing an encoding corrupts text."""

import re
from os import PathLike
from typing import Final

from ottla.config.config_exception import ConfigException

_NOT_TEXT: Final = re.compile(r"[\udc80-\udcff]|\A\0?[^\0]\0([^\0]\0|\Z)")
"""Matches an undecodable byte, or the alternating nulls of UTF-16, which are valid UTF-8."""
_LINE_BREAK: Final = re.compile(r"\r\n?|\n")


class InvalidFile(ConfigException):
    """Raised for a file that has to be saved differently. The message names it, but never quotes it."""


def decode_text(content: bytes, source: object, *, line_number: int = 1) -> str:
    """Decode UTF-8, without the byte order mark that some editors add. Raises InvalidFile.

    Args:
        source: The file's path or description, for the error message.
        line_number: The line on which `content` starts.
    """
    text = content.decode("utf-8-sig" if line_number == 1 else "utf-8", "surrogateescape")
    if invalid := _NOT_TEXT.search(text):
        line_number += len(_LINE_BREAK.findall(text, 0, invalid.start()))
        raise InvalidFile(f"{source} is not UTF-8 text (line {line_number}). Save it as UTF-8.")
    return text


def read_text_file(path: str | PathLike[str]) -> str:
    """Return a file's text, with LF for every kind of line break. Raises InvalidFile or OSError."""
    with open(path, "rb") as file:  # noqa: PTH123  nodes do not import pathlib
        return _LINE_BREAK.sub("\n", decode_text(file.read(), path))
