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
    """Parse a properties file. If a key is repeated, the last value applies. Raises ValueError."""
    return dict(_split(line) for line in _logical_lines(content.decode(encoding)))


def properties_text(properties: Mapping[str, str], wall_ms: int) -> bytes:
    """Return a properties file with sorted keys, after a comment with the time."""
    lines = ["#", f"#{_date(wall_ms)}"]
    lines += [f"{escape(key, key=True)}={escape(value)}" for key, value in sorted(properties.items())]
    return "".join(line + "\n" for line in lines).encode("latin-1")


def _logical_lines(text: str) -> Iterator[str]:
    """Join continued lines (with a backslash at the end), and skip comments and empty lines."""
    waiting: str | None = None
    for raw in re.split(r"\r\n|\r|\n", text):
        line = raw.lstrip(_BLANK)
        if waiting is None and (not line or line[0] in "#!"):
            continue
        line = line if waiting is None else waiting + line
        backslashes = len(line) - len(line.rstrip("\\"))
        if backslashes % 2:
            waiting = line[:-1]
        else:
            waiting = None
            yield line
    if waiting is not None:
        yield waiting


def _split(line: str) -> tuple[str, str]:
    """Split a line into key and value at the first unescaped `=`, `:` or blank."""
    at = 0
    while at < len(line) and line[at] not in "=:" + _BLANK:
        at += 2 if line[at] == "\\" else 1
    value = line[at:].lstrip(_BLANK)
    if value[:1] in ("=", ":"):
        value = value[1:].lstrip(_BLANK)
    return _unescape(line[:at]), _unescape(value)


def _unescape(text: str) -> str:
    def replaced(found: re.Match[str]) -> str:
        if found[1] is not None:
            return chr(int(found[1], 16))
        if found[2] == "u":
            raise ValueError("Malformed \\uxxxx encoding.")
        return _ESCAPES.get(found[2], found[2])

    return re.sub(r"\\(?:u([0-9a-fA-F]{4})|(.))", replaced, text, flags=re.DOTALL)


def escape(text: str, *, key: bool = False) -> str:
    """Return a value or a key as ASCII, for a line of a properties file."""
    out = []
    for at, char in enumerate(text):
        if char in _WRITTEN:
            out.append(_WRITTEN[char])
        elif char in "=:#!\\" or (char == " " and (key or at == 0)):
            out.append("\\" + char)
        elif not " " <= char <= "~":
            out.append(f"\\u{ord(char):04X}")
        else:
            out.append(char)
    return "".join(out)


def _date(wall_ms: int) -> str:
    """Format the time like `java.util.Date`, in UTC."""
    at = datetime.fromtimestamp(wall_ms / 1000, UTC)
    return f"{_DAYS[at.weekday()]} {_MONTHS[at.month - 1]} {at:%d %H:%M:%S} UTC {at.year}"
