"""Searches records as people see them: decodes, masks, and then matches.

The search sees only what the decoder returns, so a match can't reveal a masked field.
"""

import re
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.cursor import ReadRefused
from ottla.overview.records.decoding import Content, Decoder, as_text
from ottla.overview.records.display import unescaped
from ottla.overview.records.fields import Fields, parse_path
from ottla.overview.records.json_values import Term
from ottla.overview.records.keys import ExactKey
from ottla.overview.records.mask_rules import HEADER
from ottla.overview.text import Text

_AFTER_NAME: Final = re.compile(r'":\s*')
_HIDDEN: Final = Text("The key or the value is masked.")


class Condition(NamedTuple):
    """A field that must equal a value."""

    path: str
    value: str


def parse_condition(text: str) -> Condition:
    """Parse `PATH=VALUE`. Raises ReadRefused."""
    path, separator, value = text.partition("=")
    if not separator:
        raise ReadRefused(Text("A condition must have the form PATH=VALUE, such as patient.id=P-42."))
    return Condition(parse_path(path), value)


class Search(NamedTuple):
    """The conditions that a record must meet. Only `key` and `where` are exact and case-sensitive."""

    text: str = ""
    """A string to find in the key, the value or a header."""
    key: str | None = None
    value: str = ""
    header: str = ""
    """`NAME`, or `NAME=TEXT`."""
    since_ms: int | None = None
    until_ms: int | None = None
    """The exclusive upper limit for timestamps.

    Timestamps need not be in order, so records after this time are examined too.
    """
    where: tuple[Condition, ...] = ()
    columns: tuple[str, ...] = ()
    """The field paths to display. They don't filter, but the search checks that they exist."""

    @property
    def paths(self) -> set[str]:
        return {*self.columns, *(condition.path for condition in self.where)}

    def missing_path_hints(self, found_paths: set[str]) -> list[Text]:
        return [
            Text("No scanned message contains the field {path}.", path=path)
            for path in sorted(self.paths - found_paths)
        ]


class _Needle:
    """A string to find. `"bed": 7` also finds `"bed":7`, because JSON is reformatted for display."""

    def __init__(self, text: str) -> None:
        folded = text.casefold()
        self.spellings = {folded, _AFTER_NAME.sub('":', folded), _AFTER_NAME.sub('": ', folded)}

    def is_in(self, text: str) -> bool:
        folded = text.casefold()
        return any(spelling in folded for spelling in self.spellings)

    def is_in_json(self, text: str) -> bool:
        return self.is_in(text) or ("\\" in text and self.is_in(unescaped(text)))


class Matcher:
    """Applies a search to records. Its calls can block while the decoder waits for the registry."""

    def __init__(self, search: Search, decoder: Decoder, found_paths: set[str] | None = None) -> None:
        """The matcher adds each of the search's paths to `found_paths` once it has seen that field."""
        self._search = search
        self.decoder = decoder
        self._text = _Needle(search.text)
        self._key = None if search.key is None else ExactKey(search.key)
        self._where = [(path, Term(value)) for path, value in search.where]
        self._paths = search.paths
        self._needs_value = any(path != "key" and not path.startswith(HEADER) for path in self._paths)
        self._found_paths = set() if found_paths is None else found_paths
        self._value = _Needle(search.value)
        name, _, text = search.header.partition("=")
        self._header_name = name.strip().casefold()
        self._header_value = _Needle(text) if text else None
        self._problems: set[Text] = set()

    @property
    def notices(self) -> list[Text]:
        """Why matching records may have been missed."""
        return [
            Text("Some messages could not be searched. {reason}", reason=problem)
            for problem in sorted(self._problems)
        ]

    def matching(self, records: list[RawRecord]) -> list[RawRecord]:
        # Look at all records: a field isn't missing just because another condition rejects its records.
        for record in records:
            if not (missing := self._paths - self._found_paths):
                break
            self._found_paths.update(filter(Fields(self.decoder.show(record)).at, missing))
        return list(filter(self._matches, records))

    def _matches(self, record: RawRecord) -> bool:
        search = self._search
        decoder = self.decoder.of(record)
        return (
            (search.since_ms is None or record.timestamp >= search.since_ms)
            and (search.until_ms is None or record.timestamp < search.until_ms)
            and (not search.header or self._has_header(record, decoder))
            and (self._key is None or self._has_key(self._key, decoder.key(record)))
            and (not search.value or self._is_in(self._value, decoder.value(record)))
            and (not search.text or self._has_text(record, decoder))
            and (not self._paths or self._has_fields(record))
        )

    def _has_key(self, wanted: ExactKey, key: Content | None) -> bool:
        if key is None:
            return False
        if not (wanted.is_integer and key.number is not None):  # an integer can look like a schema id
            self._note_if_opaque(key)
        return wanted.matches(key)

    def _has_fields(self, record: RawRecord) -> bool:
        shown = self.decoder.show(record)
        fields = Fields(shown)
        is_match = all(any(map(term.equals, fields.at(path))) for path, term in self._where)
        if self._needs_value and shown.value:
            self._note_if_opaque(shown.value)
        if fields.problem:
            self._problems.add(fields.problem)
        return is_match

    def _note_if_opaque(self, content: Content) -> None:
        if content.problem or content.format == "masked":
            self._problems.add(content.problem or _HIDDEN)

    def _has_text(self, record: RawRecord, decoder: Decoder) -> bool:
        needle = self._text
        return (
            self._is_in(needle, decoder.value(record))
            or self._is_in(needle, decoder.key(record))
            or any(
                needle.is_in(name) or self._is_in(needle, value) for name, value in decoder.headers(record)
            )
        )

    def _has_header(self, record: RawRecord, decoder: Decoder) -> bool:
        return any(
            self._header_value is None or self._is_in(self._header_value, value)
            for name, value in decoder.headers(record)
            if self._header_name in ("", name.casefold())
        )

    def _is_in(self, needle: _Needle, content: Content | None) -> bool:
        if content is None:
            return False
        if content.problem is not None and content.number is None:
            self._problems.add(content.problem)
        if content.format == "binary":
            data = content.data or b""
            texts = {data.decode(errors="replace"), as_text(data)}
            return str(content.number) in needle.spellings or any(map(needle.is_in, texts))
        if content.format == "masked":
            return False
        return needle.is_in_json(content.text) if content.is_json else needle.is_in(content.text)
