"""The transformation Filter."""

from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.shared.key_or_value import PACKAGE


class Filter(Transformation):
    """Drops every record. With a `predicate`, it drops the records that match."""

    class_name = f"{PACKAGE}.Filter"

    def apply(self, record: Record) -> None:
        return None
