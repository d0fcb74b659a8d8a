"""Searches records as users see them, by decoding and masking each one before matching it.

The search sees only what the decoder returns, so a match can't reveal a masked field.
"""

import re
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.schema_ids import KEY_HEADER
from ottla.overview.records.decoding.decoding import Content, Decoder, possible_texts
from ottla.overview.records.decoding.display import unescape_json
from ottla.overview.records.decoding.registered import REGISTRY_PROBLEMS
from ottla.overview.records.matching.fields import Fields, parse_path
from ottla.overview.records.matching.json_values import Term
from ottla.overview.records.matching.keys import ExactKey
from ottla.overview.records.matching.parsed_values import hl7_readings
from ottla.overview.records.matching.prechecks import (
    ConditionCheck,
    PathCheck,
    TermCheck,
    is_in_value,
    may_be_hl7,
)
from ottla.overview.records.matching.words import Word
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text

_AFTER_NAME: Final = re.compile(r'":\s*')
_HIDDEN: Final = Text("The key or the value is masked.")
_REJECTED_KEYS_MAX: Final = 4096
_REJECTED_KEY_BYTES_MAX: Final = 128


class Condition(NamedTuple):
    """Requires a field to equal a value, either exactly as typed or with surrounding spaces removed."""

    path: str
    value: str


def parse_condition(text: str) -> Condition:
    """Parse `PATH=VALUE`. Raises ReadRefused."""
    path, separator, value = text.partition("=")
    if not separator:
        raise ReadRefused(Text("A condition must have the form PATH=VALUE, such as patient.id=P-42."))
    return Condition(parse_path(path), value)


class Search(NamedTuple):
    """The conditions that a record must meet. Only `word`, `key` and `where` are case-sensitive."""

    text: str = ""
    """A string to find in the key, the value or a header."""
    key: str | None = None
    value: str = ""
    header: str = ""
    """A header that must be present, written as `NAME` or `NAME=TEXT`."""
    since_ms: int | None = None
    until_ms: int | None = None
    """The exclusive upper limit for timestamps.

    Timestamps can be out of order, so the search doesn't stop when it reaches this time.
    """
    where: tuple[Condition, ...] = ()
    columns: tuple[str, ...] = ()
    """The field paths to display. They don't filter records, but the search checks that they exist."""
    word: str = ""
    """A whole word to find in the key, the value or a header's value. See `Word`."""

    @property
    def has_filters(self) -> bool:
        return self != Search(columns=self.columns)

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
        self._checks = [TermCheck(spelling, ignores_case=True) for spelling in self.spellings]

    def is_in(self, text: str) -> bool:
        folded = text.casefold()
        return any(spelling in folded for spelling in self.spellings)

    def is_in_decoded(self, content: Content) -> bool:
        """Return whether the string is in the content's text, either as it is stored or as it is shown."""
        text = content.text
        if not any(check.may_occur(text) for check in self._checks):
            return False
        return (
            self.is_in(text)
            or (content.is_json and self.is_in(unescape_json(text)))
            or (may_be_hl7(content) and any(map(self.is_in, hl7_readings(content))))
        )


def _is_integer(content: Content) -> bool:
    """Return whether undecoded data is an integer whose first bytes merely look like a schema id.

    Short Avro data can be the same size, so nothing is treated as an integer while the registry is failing.
    """
    return content.number is not None and content.problem not in REGISTRY_PROBLEMS


def _is_integer_key(key: Content, record: RawRecord, decoder: Decoder) -> bool:
    """Like `_is_integer`, but for a key.

    If the value couldn't be decoded for the same reason, the key probably has a schema too.
    """
    if not _is_integer(key):
        return False
    value = decoder.value(record)
    return value is None or value.problem != key.problem or _is_integer(value)


class Matcher:
    """Applies a search to records. Its methods may block while the decoder waits for the registry."""

    def __init__(self, search: Search, decoder: Decoder, found_paths: set[str] | None = None) -> None:
        """Create a matcher, which adds each search path to `found_paths` once it sees that field."""
        self._search = search
        self.decoder = decoder
        self._text = _Needle(search.text)
        self._word = Word(search.word) if search.word.strip() else None
        self._key = None if search.key is None else ExactKey(search.key)
        self._rejected_keys = set[bytes | None]()

        self._where = [(path, [Term(value), Term(value.strip())]) for path, value in search.where]
        self._prechecks = [ConditionCheck(path, value) for path, value in search.where if is_in_value(path)]
        self._found_paths = set() if found_paths is None else found_paths
        self._missing_paths = {path: PathCheck(path) for path in search.paths - self._found_paths}

        self._has_value_paths = any(map(is_in_value, search.paths))
        self._has_key_condition = any(path == "key" for path, _ in search.where)
        self._has_terms = bool(search.value or search.text or self._word)
        self._value = _Needle(search.value)
        name, _, text = search.header.partition("=")
        self._header_name = name.strip().casefold()
        self._header_value = _Needle(text) if text else None
        self._problems: set[Text] = set()

    @property
    def notices(self) -> list[Text]:
        """Messages that explain why matching records may have been missed."""
        return [
            Text("Some messages could not be searched. {reason}", reason=problem)
            for problem in sorted(self._problems)
        ]

    def matching(self, records: list[RawRecord]) -> list[RawRecord]:
        if self._rejected_keys and not self._missing_paths:
            records = [
                record
                for record in records
                if record.key not in self._rejected_keys or (record.headers and self._affects_key(record))
            ]
        return list(filter(self._matches, records))

    def _matches(self, record: RawRecord) -> bool:
        search = self._search
        decoder = self.decoder.of(record)
        is_match = (
            (search.since_ms is None or record.timestamp >= search.since_ms)
            and (search.until_ms is None or record.timestamp < search.until_ms)
            and (not search.header or self._has_header(record, decoder))
            and (self._key is None or self._has_key(self._key, record, decoder))
        )
        if not (is_match or self._missing_paths):
            return False

        value = decoder.value(record) if self._has_terms or self._has_value_paths else None
        if is_match and value is not None:
            self._note_if_unsearchable(value, decoder)
        if is_match and self._has_key_condition:
            self._note_if_undecoded(decoder.key(record), record, decoder)
        if is_match and self._has_terms:
            is_match = self._has_all_terms(record, decoder, value)
        for precheck in self._prechecks:
            is_match = is_match and precheck.may_match(value)

        # Check rejected records too. Otherwise, a field would be reported as missing if it only occurred in
        # records that don't match.
        new_paths = [path for path, check in self._missing_paths.items() if check.may_occur(value)]
        if not (new_paths or (is_match and self._where)):
            return is_match

        fields = Fields(decoder.decode_with_value(record, value))
        for path in filter(fields.at, new_paths):
            self._found_paths.add(path)
            del self._missing_paths[path]
        return is_match and self._meets_conditions(fields)

    def _has_key(self, wanted: ExactKey, record: RawRecord, decoder: Decoder) -> bool:
        if (key := decoder.key(record)) is None:
            return False
        is_opaque = key.problem is not None or key.format == "masked"
        if is_opaque and not (wanted.is_integer and _is_integer_key(key, record, decoder)):
            self._problems.add(key.problem or _HIDDEN)
        if wanted.matches(key):
            return True

        # Never cache a hidden key, because the faster response would reveal that the key repeats.
        is_small = len(record.key or b"") <= _REJECTED_KEY_BYTES_MAX
        if is_small and not is_opaque and not self._affects_key(record):
            if len(self._rejected_keys) >= _REJECTED_KEYS_MAX:
                self._rejected_keys.clear()
            self._rejected_keys.add(record.key)
        return False

    def _affects_key(self, record: RawRecord) -> bool:
        """Return whether a record's headers change how its key is decoded or masked."""
        has_own_mask = self.decoder.of(record) is not self.decoder
        return has_own_mask or any(name == KEY_HEADER for name, _ in record.headers)

    def _meets_conditions(self, fields: Fields) -> bool:
        is_match = all(
            any(term.equals(value) for value in fields.comparable(path) for term in terms)
            for path, terms in self._where
        )
        if self._where and fields.problem:
            self._problems.add(fields.problem)
        return is_match

    def _note_if_unsearchable(self, value: Content, decoder: Decoder) -> None:
        if value.problem is None:
            if decoder.mask and decoder.hides_entirely(value):
                self._problems.add(_HIDDEN)
        elif self._has_value_paths or not _is_integer(value):
            self._problems.add(value.problem)

    def _note_if_undecoded(self, key: Content | None, record: RawRecord, decoder: Decoder) -> None:
        if key and key.problem and not _is_integer_key(key, record, decoder):
            self._problems.add(key.problem)

    def _has_all_terms(self, record: RawRecord, decoder: Decoder, value: Content | None) -> bool:
        return (
            (not self._search.value or self._is_in(self._value, value))
            and (not self._search.text or self._has_text(record, decoder, value))
            and (self._word is None or self._has_word(self._word, record, decoder, value))
        )

    def _has_word(self, word: Word, record: RawRecord, decoder: Decoder, value: Content | None) -> bool:
        if word.is_in(value):
            return True
        key = decoder.key(record)
        self._note_if_undecoded(key, record, decoder)
        if key and key.format == "masked":
            self._problems.add(_HIDDEN)
        return word.is_in(key) or any(word.is_in(header) for _, header in decoder.headers(record))

    def _has_text(self, record: RawRecord, decoder: Decoder, value: Content | None) -> bool:
        needle = self._text
        return (
            self._is_in(needle, value)
            or self._is_in(needle, decoder.key(record))
            or any(
                needle.is_in(name) or self._is_in(needle, header) for name, header in decoder.headers(record)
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
            texts = possible_texts(content.data or b"")
            return str(content.number) in needle.spellings or any(map(needle.is_in, texts))
        return content.format != "masked" and needle.is_in_decoded(content)
