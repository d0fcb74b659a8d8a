"""The `InsertHeader` transformation."""

from ottla.config.settings import setting
from ottla.connect.api.records import Header, Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.converters.simple_header_converter import parse_header_value
from ottla.connect.transforms.shared.key_or_value import PACKAGE


class InsertHeader(Transformation):
    """Adds a header with a fixed value."""

    class_name = f"{PACKAGE}.InsertHeader"
    uses_key = False

    header: str = setting(importance="HIGH")
    """The name of the header."""
    value_literal: str = setting(importance="HIGH")
    """The header's value. Its type is inferred the same way as in SimpleHeaderConverter."""

    def __post_init__(self) -> None:
        schema, value = parse_header_value(self.value_literal)
        self._header = Header(self.header, value, schema)

    def apply(self, record: Record) -> Record:
        return record.replace(headers=(*record.headers, self._header))
