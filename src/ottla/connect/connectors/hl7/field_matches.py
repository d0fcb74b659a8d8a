"""The predicate that tests a field of an HL7 message."""

from ottla import __version__
from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Predicate
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.connect.transforms.shared.checks import check_regex
from ottla.java.regex import compile_java
from ottla.schemas.hl7.json_form import as_message
from ottla.schemas.hl7.message import parse_path


class Hl7FieldMatches(Predicate):
    """Matches HL7 v2 messages in which a value fits a pattern. Records with a null value never match."""

    class_name = "ottla.connect.Hl7FieldMatches"
    plugin_version = __version__

    field: str = setting(check=parse_path, importance="HIGH")
    """The path of the value to test, such as `MSH-9.2`. A missing value counts as empty."""
    pattern: str = setting(check=check_regex, importance="HIGH")
    """A Java regular expression that must match the whole value, such as `A01|A03`."""

    def __post_init__(self) -> None:
        self._pattern = compile_java(self.pattern)

    def test(self, record: Record) -> bool:
        if record.value is None:
            return False
        with as_data_error():
            return self._pattern.fullmatch(as_message(record.value).get(self.field)) is not None
