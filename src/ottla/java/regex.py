"""Compiles regular expressions from configuration values with `java.util.regex` semantics.

Each character or character class is translated into a Python expression that matches a single character.
Syntax that can't be translated is rejected, so an expression never matches differently than it would in Java.
"""

import re
import sys
import unicodedata
from functools import cache
from typing import Final

_ANY: Final = r"[\s\S]"
_LINE_BREAKS: Final = r"\n\r\x85\u2028\u2029"
_NOT_IN_CRLF: Final = r"(?!(?<=\r)\n)"
_END: Final = rf"(?=(?:\r\n|[{_LINE_BREAKS}])?\Z){_NOT_IN_CRLF}"
_CONTROLS: Final = {"t": "\t", "n": "\n", "r": "\r", "f": "\f", "a": "\a", "e": "\x1b"}
_CLASSES: Final = {
    "d": "0-9",
    "w": "a-zA-Z0-9_",
    "s": r" \t-\r",
    "h": r" \t\xa0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000",
    "v": rf"{_LINE_BREAKS}\x0b\f",
    "Lower": "a-z",
    "Upper": "A-Z",
    "Alpha": "a-zA-Z",
    "Digit": "0-9",
    "Alnum": "a-zA-Z0-9",
    "Punct": r"!-/:-@\[-`{-~",
    "Graph": "!-~",
    "Print": " -~",
    "Blank": r" \t",
    "Space": r" \t-\r",
    "Cntrl": r"\x00-\x1f\x7f",
    "XDigit": "0-9a-fA-F",
    "ASCII": r"\x00-\x7f",
}
_UNICODE_CLASSES: Final = {
    "d": r"\p{Nd}",
    "w": r"\pL\p{Nl}\pM\p{Nd}\p{Pc}\x{200c}\x{200d}\x{24b6}-\x{24e9}",
    "s": r"\pZ\t-\r\x85",
}
"""The character classes that apply under the `U` flag, in RE2 syntax."""
_CATEGORIES: Final = {"Letter": "L", "javaLetter": "L", "Digit": "Nd", "javaDigit": "Nd", "Punctuation": "P"}
_CASED: Final = ("Lu", "Ll", "Lt")
_PROPERTY: Final = re.compile(r"\\([pP])(?:\{(Is|gc=|general_category=|sc=|script=)?(\w+)\}|()(\w))")
_NUMBERED: Final = re.compile(
    r"\\(?:x([0-9a-fA-F]{2})|x\{([0-9a-fA-F]{1,5})\}|u([0-9a-fA-F]{4})|0([0-3]?[0-7]{1,2}))"
)
_QUOTED: Final = re.compile(r"\\Q(.*?)(?:\\E|\Z)|\\.", re.DOTALL)
_FLAGS: Final = re.compile(r"\(\?([idmsuxU]*)(?:-([idmsuxU]*))?([:)])")
_GROUP: Final = re.compile(r"\((?:\?(?:[=!>]|<[=!]|<([a-zA-Z][a-zA-Z0-9]*)>)|(?!\?))")
_REFERENCE: Final = re.compile(r"\\(?:([1-9])|k<([a-zA-Z][a-zA-Z0-9]*)>)")
_OPERATOR: Final = re.compile(r"[|*+?]|\{[0-9]+(?:,[0-9]*)?\}")
_SPACED_REPETITION: Final = re.compile(r"\{[0-9][0-9\s]*(?:,[0-9\s]*)?\}", re.ASCII)
_DIGIT: Final = re.compile("[0-9]")
_NAMED: Final = re.compile(r"\\c([\x00-\x7f])|\\N\{([^}]*)\}")


def compile_java(expression: str) -> re.Pattern[str]:
    """Compile a Java regex. Raises ValueError with the reason if it is invalid or untranslatable."""
    try:
        return re.compile(_Translator(expression).translate(), re.ASCII)
    except re.error as error:
        raise ValueError(error.msg) from None


class _Translator:
    """Translates one expression, scanning it from left to right."""

    def __init__(self, expression: str) -> None:
        self._text = _QUOTED.sub(_unquote, expression)
        self._position = 0
        self._flags = frozenset[str]()
        self._group_count = 0

    def translate(self) -> str:
        translated = self._sequence()
        if self._position < len(self._text):
            raise ValueError("Unmatched closing ')'")
        return translated

    def _match(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        found = pattern.match(self._text, self._position)
        if found is not None:
            self._position = found.end()
        return found

    def _is_at(self, *texts: str) -> bool:
        return self._text.startswith(texts, self._position)

    def _skip(self, text: str) -> bool:
        is_found = self._is_at(text)
        self._position += len(text) if is_found else 0
        return is_found

    def _skip_comments(self) -> None:
        """Skip whitespace and comments if the `x` flag is set."""
        if "x" in self._flags:
            self._match(re.compile(rf"(?:[ \t-\r]|#[^{self._line_breaks}]*)*"))

    @property
    def _line_breaks(self) -> str:
        return r"\n" if "d" in self._flags else _LINE_BREAKS

    def _sequence(self) -> str:
        parts = []
        self._skip_comments()
        while self._position < len(self._text) and not self._is_at(")"):
            parts.append(self._part())
            self._skip_comments()
        return "".join(parts)

    def _part(self) -> str:
        if found := self._match(_OPERATOR):
            return found[0]
        if "x" in self._flags and (found := self._match(_SPACED_REPETITION)):
            return "".join(found[0].split())

        if self._is_at("("):
            return self._group()
        if found := self._match(_REFERENCE):
            return self._with_case(
                f"(?:\\{self._group_number(found[1])})" if found[1] else f"(?P={found[2]})"
            )

        if self._skip(r"\b"):
            return self._word_boundary()
        if self._skip(r"\B"):
            return f"(?!{self._word_boundary()})"
        for text, translated in self._line_syntax().items():
            if self._skip(text):
                return f"(?:{translated})"

        if self._is_at("{"):
            raise ValueError("Illegal repetition")
        return self._set() or self._with_case(re.escape(self._character()))

    def _line_syntax(self) -> dict[str, str]:
        """Return Python translations for the syntax that depends on line endings, such as `^` and `$`."""
        breaks = self._line_breaks
        is_unix = "d" in self._flags
        end, outside_break = (r"(?=\n?\Z)", "") if is_unix else (_END, _NOT_IN_CRLF)
        has_lines = "m" in self._flags
        return {
            "^": rf"(?<![^{breaks}]){outside_break}(?!\Z)" if has_lines else r"\A",
            "$": rf"(?![^{breaks}]){outside_break}" if has_lines else end,
            ".": _ANY if "s" in self._flags else f"[^{breaks}]",
            r"\A": r"\A",
            r"\z": r"\Z",
            r"\Z": end,
            r"\R": rf"\r\n|[{_CLASSES['v']}]",
        }

    def _word_boundary(self) -> str:
        if self._is_at("{"):
            raise ValueError(r"The escape sequence \b{g} is not supported")
        if "U" not in self._flags:
            return r"(?:\b)"
        word = f"[{_unicode_ranges(_UNICODE_CLASSES['w'])}]"
        return f"(?:(?<={word})(?!{word})|(?<!{word})(?={word}))"

    def _group_number(self, number: str) -> str:
        """Read a backreference's number. Like Java, keep taking digits as long as such a group exists."""
        while digit := _DIGIT.match(self._text, self._position):
            if int(number + digit[0]) > self._group_count:
                break
            number = number + digit[0]
            self._position = digit.end()
        return number

    def _group(self) -> str:
        outer = self._flags
        if found := self._match(_FLAGS):
            self._flags = outer.union(found[1]).difference(found[2] or "")
            if found[3] == ")":
                return ""  # the flags apply until the enclosing group ends
            start = "(?:"
        elif found := self._match(_GROUP):
            start = f"(?P<{found[1]}>" if found[1] else found[0]
            self._group_count += bool(found[1]) or found[0] == "("
        else:
            raise ValueError("Only the flags i, d, m, s, u, x and U are supported")

        content = self._sequence()
        if not self._skip(")"):
            raise ValueError("Unclosed group")
        self._flags = outer
        return f"{start}{content})"

    def _with_case(self, translated: str) -> str:
        if "i" not in self._flags:
            return translated
        return f"(?iu:{translated})" if self._flags & {"u", "U"} else f"(?i:{translated})"

    def _set(self) -> str | None:
        r"""Translate a class such as `[a-z]` or `\w`. Return None if no class follows."""
        if self._skip("["):
            return self._brackets()
        if found := self._match(_PROPERTY):
            ranges = self._property(found[3] or found[5], has_prefix=bool(found[2]))
            return f"[^{ranges}]" if found[1] == "P" else f"[{ranges}]"

        for letter in "dwshvDWSHV":
            if self._skip(f"\\{letter}"):
                name = letter.lower()
                is_wide = "U" in self._flags and name in _UNICODE_CLASSES
                ranges = _unicode_ranges(_UNICODE_CLASSES[name]) if is_wide else _CLASSES[name]
                return f"[^{ranges}]" if letter.isupper() else f"[{ranges}]"
        return None

    def _property(self, name: str, *, has_prefix: bool) -> str:
        ignores_case = "i" in self._flags
        if len(name) > 1 and name in _CLASSES and not has_prefix:
            if "U" in self._flags:
                raise ValueError(f"The property {name} is not supported with the flag U")
            return _CLASSES["Alpha" if ignores_case and name in ("Lower", "Upper") else name]

        category = _CATEGORIES.get(name, name)
        if category == "C" or (len(category) > 2 and not has_prefix):  # RE2's C omits unassigned characters
            raise ValueError(f"The property {name} is not supported")
        names = _CASED if ignores_case and category in _CASED else [category.title()]
        return _unicode_ranges("".join(rf"\p{{{part}}}" for part in names))

    def _brackets(self) -> str:
        """Translate a bracketed character class whose `[` was just read.

        The class is parsed as an intersection (`&&`) of unions.
        """
        is_negated = self._skip("^")
        unions = [[self._member()]]
        while not self._skip("]"):
            if self._skip("&&"):
                unions.append([])
                self._skip_comments()
            else:
                unions[-1].append(self._member())

        condition = "".join(f"(?={'|'.join(members)})" for members in unions)
        return f"(?:(?!{condition}){_ANY})" if is_negated else f"(?:{condition}{_ANY})"

    def _member(self) -> str:
        self._skip_comments()
        if (found := self._set()) is not None:
            self._skip_comments()
            return found

        first = last = self._character()
        self._skip_comments()
        if not self._is_at("-]", "-[") and self._skip("-"):
            self._skip_comments()
            last = self._character()
            self._skip_comments()
        return self._with_case(f"[{re.escape(first)}-{re.escape(last)}]")

    def _character(self) -> str:
        if found := self._match(_NUMBERED):
            return chr(int(found[4], 8) if found[4] else int(found[1] or found[2] or found[3], 16))
        if found := self._match(_NAMED):
            return chr(ord(found[1]) ^ 64) if found[1] else _named_character(found[2])

        is_escaped = self._skip("\\")
        if self._position == len(self._text):
            raise ValueError("The expression is incomplete")
        character = self._text[self._position]
        self._position += 1

        if not (is_escaped and character.isascii() and character.isalnum()):
            return character
        if character not in _CONTROLS:
            raise ValueError(f"The escape sequence \\{character} is not supported")
        return _CONTROLS[character]


def _named_character(name: str) -> str:
    try:
        return unicodedata.lookup(name.strip())
    except KeyError:
        raise ValueError(f"Unknown character name [{name}]") from None


def _unquote(found: re.Match[str]) -> str:
    return found[0] if found[1] is None else "".join(rf"\x{{{ord(character):x}}}" for character in found[1])


@cache
def _unicode_ranges(classes: str) -> str:
    """Expand RE2 character classes into explicit character ranges.

    This is needed because Python's `re` doesn't support Unicode properties.
    """
    import re2

    options = re2.Options()
    options.log_errors = False
    try:
        pattern = re2.compile(f"[{classes}]+".encode(), options)
    except re2.error:
        raise ValueError(f"The property {classes} is not supported") from None

    characters = "".join(map(chr, range(0xD800))) + "".join(map(chr, range(0xE000, sys.maxunicode + 1)))
    runs = (run.decode() for run in pattern.findall(characters.encode()))
    return "".join(f"{re.escape(run[0])}-{re.escape(run[-1])}" for run in runs)
