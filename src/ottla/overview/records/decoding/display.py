"""Formats decoded content as text, for the terminal and the console."""

import re
from collections.abc import Iterator
from itertools import accumulate
from typing import Final, Literal

from msgspec import MsgspecError, json

from ottla.overview.records.decoding.decoding import Content

Token = Literal["name", "string", "number", "word", ""]
_TOKEN: Final = re.compile(
    r'(?P<name>"(?:[^"\\]|\\.)*+"(?=\s*:))|(?P<string>"(?:[^"\\]|\\.)*+"?)'
    r"|(?P<number>-?\d[\d.eE+-]*)|(?P<word>true|false|null)"
)
_ESCAPE: Final = re.compile(r"\\\\|(?:\\u(?!00[01]|0022|005[cC])[0-9a-fA-F]{4})++|\\/")
_INVISIBLE: Final = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
_OUTER_SPACES: Final = re.compile(r"\A +|(?<! ) ++\Z")
_LINE_BREAKS: Final = re.compile(r"[\r\n\t]+")
_SYMBOLS: Final = {"\n": "⏎", "\t": "⇥"}
_STRING: Final = r'"(?:[^"\\]|\\.)*+"'
_INDENTED_MAX = 2**18
_DEPTH_MAX = 24
_BYTES_PER_LINE: Final = 16


def unescape_json(json_text: str) -> str:
    r"""Unescape characters in JSON text, so that `\u00fc` becomes `ü`."""

    def character(match: re.Match[str]) -> str:
        try:
            return match[0] if match[0] == "\\\\" else json.decode(f'"{match[0]}"', type=str)
        except (MsgspecError, UnicodeError):  # an unpaired surrogate
            return match[0]

    return _ESCAPE.sub(character, json_text) if "\\" in json_text else json_text


def visible(text: str) -> str:
    """Escape terminal control characters, and characters that change the text direction."""
    if text.replace("\n", "").isprintable():  # much faster than the search, and nearly always true
        return text
    return _INVISIBLE.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def revealed_key(key: Content) -> Content:
    """Spell out the invisible characters in a key, so that different keys look different.

    A JSON key that contains any is returned as text, because formatting it as JSON would hide them again.
    """
    if not (key.format == "text" or key.is_json):
        return key

    original = unescape_json(key.text) if key.is_json else key.text
    if original.isprintable() and original.strip() == original:
        return key

    text = _OUTER_SPACES.sub(lambda spaces: "␣" * len(spaces[0]), original)
    if not text.isprintable():
        text = "".join(
            char if char.isprintable() else _SYMBOLS.get(char, f"\\u{ord(char):04x}") for char in text
        )
    return key._replace(format="text", text=text)


def format_preview(content: Content, length_max: int) -> str:
    """Return a one-line preview of the content, truncated to `length_max`."""
    if content.format == "binary":
        data = content.data or b""
        text = data[:length_max].hex(" ") + ("" if content.number is None else f" ({content.number})")
    else:
        text = _formatted(content, indent=0)[: 6 * length_max] if content.is_json else content.text
        text = text[: length_max + 1].rstrip("\r\n")
        if not text.isprintable():
            text = _LINE_BREAKS.sub(" " if content.is_json else " ⏎ ", text)
    return visible(text[:length_max]) + "…" * (len(text) > length_max)


def format_full(content: Content, length_max: int) -> tuple[str, bool]:
    """Return the content as multi-line text, and whether it was truncated."""
    if content.format == "binary":
        data = content.data or b""
        count = length_max // 4
        return "\n".join(_hex_lines(data[:count])), len(data) > count

    text = _formatted(content, indent=2) if content.is_json else content.text
    lines = text[:length_max].replace("\r\n", "\n")
    lines = lines.replace("\r", "\n").strip("\n") if content.format == "HL7" else lines
    return visible(lines), len(text) > length_max


def tokens(json_text: str) -> Iterator[tuple[Token, str]]:
    """Split JSON into tokens for syntax highlighting. The JSON may be truncated."""
    position = 0
    for match in _TOKEN.finditer(json_text):
        yield "", json_text[position : match.start()]
        yield match.lastgroup, match[0]  # type: ignore[misc]
        position = match.end()
    yield "", json_text[position:]


def _formatted(content: Content, indent: int) -> str:
    """Reformat JSON, unless it is so large or deep that indentation could multiply its size."""
    text = content.text
    if len(text) > _INDENTED_MAX or (indent and _is_too_deep(text)):
        return text
    try:
        return unescape_json(json.format(text, indent=indent))
    except (MsgspecError, RecursionError):  # decoded Avro can contain NaN
        return text


def _is_too_deep(json_text: str) -> bool:
    """Return whether arrays and objects are nested too deeply to indent them."""
    if json_text.count("[") + json_text.count("{") <= _DEPTH_MAX:
        return False
    brackets = re.findall(r"[][{}]", re.sub(_STRING, "", json_text))
    return max(accumulate(1 if bracket in "[{" else -1 for bracket in brackets), default=0) > _DEPTH_MAX


def _hex_lines(data: bytes) -> Iterator[str]:
    for offset in range(0, len(data), _BYTES_PER_LINE):
        line = data[offset : offset + _BYTES_PER_LINE]
        letters = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in line)
        yield f"{offset:08x}  {line.hex(' '):47}  {letters}"
