"""Reads and writes properties files like `java.util.Properties`, but reads UTF-8 instead of Latin-1.

The `javaproperties` package would replace little code, and its XML and HTTP imports would slow down startup.
"""

import re
from codecs import BOM_UTF8
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from ottla.config.text_files import InvalidFile, decode_text

_ESCAPES = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
_WRITTEN = {"\t": "\\t", "\n": "\\n", "\r": "\\r", "\f": "\\f"}
_BLANK = " \t\f"
_OTHER_FORMATS = (b"{", b"<", b"-----BEGIN ")
"""How JSON, RTF, XML and PEM files start. They would parse as properties with meaningless keys."""
_DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


def parse_properties(content: bytes, source: object = "The file") -> dict[str, str]:
    """Parse a properties file. If a key is repeated, the last value wins.

    Raises InvalidFile, with a message that names `source`.
    """
    if content.removeprefix(BOM_UTF8).lstrip().startswith(_OTHER_FORMATS):
        raise InvalidFile(f"{source} is not a properties file. It must be plain text with KEY=VALUE lines.")

    properties = {}
    for number, line in _logical_lines(content, source):
        try:
            key, value = _split(line)
        except ValueError as error:
            raise InvalidFile(f"{source}, line {number}: {error}") from None
        properties[key] = value
    return properties


def format_properties(properties: Mapping[str, str], wall_ms: int) -> bytes:
    """Return a properties file's content: a timestamp comment, followed by the keys in sorted order."""
    lines = ["#", f"#{_date(wall_ms)}"]
    lines += [f"{escape(key, key=True)}={escape(value)}" for key, value in sorted(properties.items())]
    return "".join(line + "\n" for line in lines).encode("ascii")


def _logical_lines(content: bytes, source: object) -> Iterator[tuple[int, str]]:
    """Join lines that end with a backslash, and yield each result with the number of its last line.

    Comments are skipped before they are decoded, so that a stray byte in one can't stop a node.
    """
    pending: str | None = None
    for number, raw in enumerate(content.splitlines(), start=1):
        stripped = raw.removeprefix(BOM_UTF8).lstrip(_BLANK.encode())  # concatenated files have several marks
        if pending is None and (not stripped or stripped.startswith((b"#", b"!"))):
            continue

        line = decode_text(stripped, source, line_number=number)
        line = line if pending is None else pending + line
        backslashes = len(line) - len(line.rstrip("\\"))
        if backslashes % 2:
            pending = line[:-1]
        else:
            pending = None
            yield number, line

    if pending is not None:
        yield number, pending


def _split(line: str) -> tuple[str, str]:
    """Split a line into its key and value at the first unescaped `=`, `:` or whitespace."""
    end = 0
    while end < len(line) and line[end] not in "=:" + _BLANK:
        end += 2 if line[end] == "\\" else 1

    value = line[end:].lstrip(_BLANK)
    if value[:1] in ("=", ":"):
        value = value[1:].lstrip(_BLANK)
    return _unescape(line[:end]), _unescape(value)


def _unescape(text: str) -> str:
    def replaced(found: re.Match[str]) -> str:
        if found[1] is not None:
            # Decode a whole run of escapes, because a character above U+FFFF takes two.
            return bytes.fromhex(found[1].replace("\\u", "")).decode("utf-16-be", "surrogatepass")
        if found[2] == "u":
            raise ValueError(r"Malformed \uxxxx encoding. Write a path's \ as / or \\.")
        return _ESCAPES.get(found[2], found[2])

    return re.sub(r"((?:\\u[0-9a-fA-F]{4})+)|\\(.)", replaced, text, flags=re.DOTALL)


def escape(text: str, *, key: bool = False) -> str:
    """Escape a key or value as ASCII, for use in a properties file."""
    out = []
    for index, char in enumerate(text):
        if char in _WRITTEN:
            out.append(_WRITTEN[char])
        elif char in "=:#!\\" or (char == " " and (key or index == 0)):
            out.append("\\" + char)
        elif not " " <= char <= "~":
            units = char.encode("utf-16-be", "surrogatepass").hex(" ", 2).upper().split()
            out += [f"\\u{unit}" for unit in units]
        else:
            out.append(char)
    return "".join(out)


def _date(wall_ms: int) -> str:
    """Format the time like `java.util.Date`, in UTC."""
    time = datetime.fromtimestamp(wall_ms / 1000, UTC)
    return f"{_DAYS[time.weekday()]} {_MONTHS[time.month - 1]} {time:%d %H:%M:%S} UTC {time.year}"
