"""The base class for transformations that hide fields, and must not miss one."""

from collections.abc import Iterable

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Record, SourceRecord
from ottla.connect.transforms.shared.required_fields import RequiresFields
from ottla.connect.values.invalid_value import type_name
from ottla.connect.values.python_types import as_dict


class HidesFields(RequiresFields):
    """A transformation that hides fields, so that a missed one would leak."""

    advice_for_events = "Use the capture connector's column.exclude.list or column.mask settings instead."

    def stop_source_without_fields(self, hidden: Iterable[str], value: object, record: Record) -> None:
        """Raise if a source's value, such as text, would become an unmasked dead letter."""
        if value.__class__ is dict or not isinstance(record, SourceRecord) or as_dict(value) is not None:
            return
        if set(hidden) - set(self.optional_fields):
            raise ConnectError(
                f"The record has no fields to hide, because its type is {type_name(value)}. Let the source "
                "parse its input, for example as JSON or CSV, or skip such records with a predicate."
            )

    def is_tolerable(self, name: str, record: Record) -> bool:
        # A source's dead letters aren't masked.
        return not isinstance(record, SourceRecord) and super().is_tolerable(name, record)
