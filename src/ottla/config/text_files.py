"""Decodes the files that people save. They must be UTF-8, because guessing an encoding corrupts text."""

import re
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE
from os import PathLike
from typing import Final

from ottla.config.config_exception import ConfigException

LINE_BYTES_MAX: Final = 64 * 2**20
"""The longest line that a producer reads, which is 64 times the default limit for a record."""
_UTF_16_LINE_END: Final = re.compile(rb"\0(?<!\0\0)(?<![^\0-\x08]{2}\0)(?![^\r\n])")
"""Matches the single NUL that UTF-16 leaves at the end of a line, which is valid UTF-8.

After two ordinary characters the NUL is data, because in UTF-16 one of the two would be a control byte.
"""
_LINE_BREAK: Final = re.compile(r"\r\n?|\n")


class InvalidFile(ConfigException):
    """Raised for a file that has to be saved differently. The message names it, but never quotes it."""


def decode_text(content: bytes, source: object, *, line_number: int = 1) -> str:
    """Decode UTF-8, without the byte order mark that some editors add. Raises InvalidFile.

    Args:
        source: The file's path or description, for the error message.
        line_number: The line on which `content` starts.
    """
    if line_number == 1:
        content = content.removeprefix(BOM_UTF8)
    if not is_utf_16(content):
        try:
            return content.decode()
        except UnicodeDecodeError as error:
            line_number += len(_LINE_BREAK.findall(content[: error.start].decode()))
    raise InvalidFile(describe_invalid_line(source, line_number))


def describe_invalid_line(source: object, line_number: int) -> str:
    return f"{source} is not UTF-8 text (line {line_number}). Save it as UTF-8."


def describe_long_line(line_number: int) -> str:
    return f"Line {line_number} is longer than {LINE_BYTES_MAX // 2**20} MiB. Put one record on each line."


def is_utf_16(content: bytes) -> bool:
    """Return whether one or more whole lines are in UTF-16."""
    if content.startswith((BOM_UTF16_LE, BOM_UTF16_BE)):
        return True
    return 0 in content and _UTF_16_LINE_END.search(content) is not None  # the first test is much faster


def read_pem_file(path: str | PathLike[str]) -> bytes:
    """Return a key or certificate file without its byte order mark. Raises InvalidFile or OSError.

    The file isn't decoded, because it may be binary, and its comments may be in any encoding.
    """
    with open(path, "rb") as file:  # noqa: PTH123  nodes do not import pathlib
        content = file.read()
    if "-----BEGIN".encode("utf-16-le") in content:  # this also matches big-endian text, one byte later
        raise InvalidFile(describe_invalid_line(path, 1))
    return content.removeprefix(BOM_UTF8)


def read_text_file(path: str | PathLike[str]) -> str:
    """Return a file's text, with LF for every kind of line break. Raises InvalidFile or OSError."""
    with open(path, "rb") as file:  # noqa: PTH123  nodes do not import pathlib
        return _LINE_BREAK.sub("\n", decode_text(file.read(), path))
