"""A message's delimiters (MSH-1 and MSH-2), and the escape sequences that stand for them."""

import re
from functools import lru_cache
from typing import Final

from ottla.schemas.hl7.errors import Hl7Error

_CONTROLS: Final = "\r\x0b\x1c"
"""Control characters that must be escaped, because they would end a segment or an MLLP frame."""
_FORMATTING: Final = r"[HN]|[CM][0-9A-Fa-f]{4,6}|Z[0-9A-Za-z]+|\.(?:sp|fi|nf|in|ti|sk|ce)[ +\-0-9]*"


class Delimiters:
    r"""A set of delimiters, such as `|^~\&`. Old senders omit the last few, and HL7 2.7 adds `#`."""

    def __init__(self, characters: str) -> None:
        """Read the delimiters from the characters of MSH-1 and MSH-2. Raises Hl7Error."""
        is_invalid = any(char.isalnum() or char.isspace() or not char.isprintable() for char in characters)
        if is_invalid or not 3 <= len(set(characters)) == len(characters) <= 6:
            raise Hl7Error("MSH-1 and MSH-2 must be different delimiters, such as |^~\\&.")

        self.characters = characters
        self.field, self.component, self.repetition = tuple(characters[:3])
        self.escape_character = characters[3:4]
        self.subcomponent = characters[4:5]

        self._meanings = {**dict(zip("FSRETP", characters, strict=False)), ".br": "\n"}
        mark = self.escape_character
        names = {char: name for name, char in self._meanings.items() if name != "P"}
        names |= {char: f"X{ord(char):02X}" for char in _CONTROLS}
        self._escapes = {ord(char): f"{mark}{name}{mark}" for char, name in names.items()}
        self._sequence = re.compile(
            rf"{re.escape(mark)}([FSRETPHN]|[XZCM][0-9A-Za-z]+|\.[a-z]{{2}}[ +\-0-9]*){re.escape(mark)}"
        )
        self._formatting = re.compile(f"({re.escape(mark)}(?:{_FORMATTING}){re.escape(mark)})")

    def unescape(self, text: str, encoding: str) -> str:
        r"""Replace the escape sequences in a value. Formatting sequences, such as `\H\`, are kept."""
        if not self.escape_character or self.escape_character not in text:
            return text
        return self._sequence.sub(lambda found: self._meaning(found[1], encoding) or found[0], text)

    def escape(self, text: str) -> str:
        r"""Escape delimiters and control characters, but keep formatting such as `\H\`. Raises Hl7Error."""
        if self.escape_character and self.escape_character in text:
            parts = self._formatting.split(text)
            parts[::2] = [part.translate(self._escapes) for part in parts[::2]]
            return "".join(parts)
        return self._translate(text)

    def escape_all(self, text: str) -> str:
        """Like `escape`, for plain text, in which a backslash is only a backslash.

        A truncation character at the end is escaped too, because it would mark the value as incomplete.
        """
        if (truncation := self.characters[5:]) and text.endswith(truncation):
            return f"{self._translate(text[:-1])}{self.escape_character}P{self.escape_character}"
        return self._translate(text)

    def _translate(self, text: str) -> str:
        escaped = text.translate(self._escapes)
        if not self.escape_character and escaped != text:
            raise Hl7Error("A value contains a delimiter, but MSH-2 doesn't define an escape character.")
        return escaped

    def resolve_bytes(self, text: str, encoding: str) -> str:
        r"""Replace the escape sequences that depend on the encoding with the characters that they encode.

        An example is `\XFC\`.
        """

        def resolve(found: re.Match[str]) -> str:
            meaning = self._meaning(found[1], encoding) or ""
            return found[0] if meaning.isascii() else self.escape(meaning)

        return self._sequence.sub(resolve, text) if self.escape_character else text

    def _meaning(self, name: str, encoding: str) -> str | None:
        if name[0] != "X":
            return self._meanings.get(name)
        try:
            return bytes.fromhex(name[1:]).decode(encoding).lstrip("\0")  # HAPI writes CR as X000d
        except ValueError:
            return None


delimiters_of: Final = lru_cache(maxsize=64)(Delimiters)
STANDARD: Final = delimiters_of("|^~\\&")
