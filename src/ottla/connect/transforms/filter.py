"""The `Filter` transformation."""

from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.shared.key_or_value import PACKAGE


class Filter(Transformation):
    """Drops records. Use it with a `predicate` to drop only the records that match."""

    class_name = f"{PACKAGE}.Filter"
    uses_key = False

    def apply(self, record: Record) -> None:
        return None
