"""The base class for transformations that hide fields, and must not miss one."""

from collections.abc import Collection, Iterable
from typing import Final

from ottla.config.settings import setting
from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.api.records import Record, SourceRecord
from ottla.connect.transforms.shared.checks import check_no_empty_names
from ottla.connect.transforms.shared.structs import ReadsFields
from ottla.connect.values.invalid_value import type_name
from ottla.connect.values.python_types import as_dict

_CHANGE_EVENT: Final = frozenset({"before", "after", "op"})


class HidesFields(ReadsFields):
    """A transformation that hides fields. Data can't tell a misspelt name from a rare field."""

    optional_fields: list[str] = setting(default=[], check=check_no_empty_names)
    """The hidden fields that a record may lack. If it lacks another one, it fails instead of leaking."""

    def stop_source_without_fields(self, hidden: Iterable[str], value: object, record: Record) -> None:
        """Raise if a source's value, such as text, would become an unmasked dead letter."""
        if value.__class__ is dict or not isinstance(record, SourceRecord) or as_dict(value) is not None:
            return
        if set(hidden) - set(self.optional_fields):
            raise ConnectError(
                f"The record has no fields to hide, because its type is {type_name(value)}. Let the source "
                "parse its input, for example as JSON or CSV, or skip such records with a predicate."
            )

    def require(self, hidden: Iterable[str], present: Collection[str], record: Record) -> None:
        """Raise unless the record has each field that is to be hidden."""
        for name in hidden:
            if name not in present and name not in self.optional_fields:
                # A source's dead letters aren't masked, so the error must not be tolerated.
                error = ConnectError if isinstance(record, SourceRecord) else DataError
                raise error(f"The record has no field {name} to hide. {_advice(present)}")


def _advice(present: Collection[str]) -> str:
    if _CHANGE_EVENT.issubset(present):
        return (
            "In a change event, the columns are nested. Use the capture connector's column.exclude.list or "
            "column.mask settings instead."
        )
    return (
        "Correct the name, apply Flatten first if the field is nested, or add it to optional.fields if some "
        "records lack it."
    )
