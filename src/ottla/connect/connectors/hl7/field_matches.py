"""The predicate that tests a field of an HL7 message."""

from ottla import __version__
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Predicate
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.connect.transforms.shared.checks import check_regex
from ottla.java.regex import compile_java
from ottla.schemas.hl7.json_form import as_message
from ottla.schemas.hl7.message import parse_path
from ottla.schemas.hl7.omitted_indexes import values_at, with_every_index


def _check_path(path: str) -> None:
    parse_path(path, allows_every=True)


class Hl7FieldMatches(Predicate):
    """Matches HL7 v2 messages in which a value fits a pattern. Records with a null value never match."""

    class_name = "ottla.connect.Hl7FieldMatches"
    plugin_version = __version__

    field: str = setting(check=_check_path, importance="HIGH")
    """The path of the value to test, such as `MSH-9.2`. A missing value counts as empty.

    With `[*]`, as in `OBX[*]-8`, a match in any segment or repetition counts. A path without an index rejects
    a message if a later segment or repetition would give another answer. A component, as in `PID-3.1`, is
    that of the first repetition, unless you write `PID-3[*].1`.
    """
    pattern: str = setting(check=check_regex, importance="HIGH")
    """A Java regular expression that must match the whole value, such as `A01|A03`."""

    def __post_init__(self) -> None:
        self._pattern = compile_java(self.pattern)
        self._wide_path = with_every_index(self.field)

    def test(self, record: Record) -> bool:
        if record.value is None:
            return False
        with as_data_error():
            message = as_message(record.value)
        if "[*]" in self.field:
            return any(map(self._matches, values_at(message, self._wide_path)))

        # A filter for normal results must not drop a message whose second result is critical.
        first = self._matches(message.get(self.field))
        if any(self._matches(value) != first for value in values_at(message, self._wide_path) if value):
            raise DataError(
                f"The pattern matches only some of the values at {self.field}. Write {self._wide_path} to "
                "look for a match in any of them, or 1 instead of * to test only the first."
            )
        return first

    def _matches(self, value: str) -> bool:
        return self._pattern.fullmatch(value) is not None
