"""Reads and writes properties files like `java.util.Properties`."""

import re
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

_ESCAPES = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
_WRITTEN = {"\t": "\\t", "\n": "\\n", "\r": "\\r", "\f": "\\f"}
_BLANK = " \t\f"
_DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


def parse_properties(content: bytes, encoding: str = "latin-1") -> dict[str, str]:
    """Parse a properties file. If a key is repeated, the last value wins. Raises ValueError."""
    return dict(_split(line) for line in _logical_lines(content.decode(encoding)))


def format_properties(properties: Mapping[str, str], wall_ms: int) -> bytes:
    """Return a properties file's content: a timestamp comment, followed by the keys in sorted order."""
    lines = ["#", f"#{_date(wall_ms)}"]
    lines += [f"{escape(key, key=True)}={escape(value)}" for key, value in sorted(properties.items())]
    return "".join(line + "\n" for line in lines).encode("latin-1")


def _logical_lines(text: str) -> Iterator[str]:
    """Join lines that end with a backslash, and skip comments and blank lines."""
    pending: str | None = None
    for raw in re.split(r"\r\n|\r|\n", text):
        line = raw.lstrip(_BLANK)
        if pending is None and (not line or line[0] in "#!"):
            continue

        line = line if pending is None else pending + line
        backslashes = len(line) - len(line.rstrip("\\"))
        if backslashes % 2:
            pending = line[:-1]
        else:
            pending = None
            yield line

    if pending is not None:
        yield pending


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
            return chr(int(found[1], 16))
        if found[2] == "u":
            raise ValueError("Malformed \\uxxxx encoding.")
        return _ESCAPES.get(found[2], found[2])

    return re.sub(r"\\(?:u([0-9a-fA-F]{4})|(.))", replaced, text, flags=re.DOTALL)


def escape(text: str, *, key: bool = False) -> str:
    """Escape a key or value as ASCII, for use in a properties file."""
    out = []
    for index, char in enumerate(text):
        if char in _WRITTEN:
            out.append(_WRITTEN[char])
        elif char in "=:#!\\" or (char == " " and (key or index == 0)):
            out.append("\\" + char)
        elif not " " <= char <= "~":
            out.append(f"\\u{ord(char):04X}")
        else:
            out.append(char)
    return "".join(out)


def _date(wall_ms: int) -> str:
    """Format the time like `java.util.Date`, in UTC."""
    time = datetime.fromtimestamp(wall_ms / 1000, UTC)
    return f"{_DAYS[time.weekday()]} {_MONTHS[time.month - 1]} {time:%d %H:%M:%S} UTC {time.year}"
