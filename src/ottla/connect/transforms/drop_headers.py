"""The `DropHeaders` transformation."""

from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.shared.checks import check_names
from ottla.connect.transforms.shared.key_or_value import PACKAGE


class DropHeaders(Transformation):
    """Removes the named headers from each record."""

    class_name = f"{PACKAGE}.DropHeaders"
    uses_key = False

    headers: list[str] = setting(check=check_names, importance="HIGH")
    """The names of the headers to remove."""

    def apply(self, record: Record) -> Record:
        return record.replace(
            headers=tuple(header for header in record.headers if header.key not in self.headers)
        )
