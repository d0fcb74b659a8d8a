"""Kafka's predicates (KIP-585)."""

from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Predicate
from ottla.connect.transforms.shared.checks import check_not_blank, check_regex
from ottla.connect.transforms.shared.key_or_value import PACKAGE
from ottla.java.regex import compile_java


class HasHeaderKey(Predicate):
    """Matches records that have a header with the given name."""

    class_name = f"{PACKAGE}.predicates.HasHeaderKey"
    uses_key = False

    name: str = setting(check=check_not_blank)
    """The name of the header."""

    def test(self, record: Record) -> bool:
        return any(header.key == self.name for header in record.headers)


class RecordIsTombstone(Predicate):
    """Matches records whose value is null."""

    class_name = f"{PACKAGE}.predicates.RecordIsTombstone"
    uses_key = False

    def test(self, record: Record) -> bool:
        return record.value is None


def _check_pattern(text: str) -> None:
    check_not_blank(text)
    check_regex(text)


class TopicNameMatches(Predicate):
    """Matches records by their topic."""

    class_name = f"{PACKAGE}.predicates.TopicNameMatches"
    uses_key = False

    pattern: str = setting(check=_check_pattern)
    """A regular expression, in Java syntax, that must match the whole topic name."""

    def __post_init__(self) -> None:
        self._pattern = compile_java(self.pattern)

    def test(self, record: Record) -> bool:
        return self._pattern.fullmatch(record.topic) is not None
