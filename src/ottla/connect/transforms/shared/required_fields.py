"""The base class for transformations that must not mistake a misspelt field for a null."""

from collections.abc import Collection, Iterable
from functools import cached_property
from typing import ClassVar, Final

from ottla.config.settings import setting
from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.api.records import Record
from ottla.connect.transforms.shared.checks import check_no_empty_names
from ottla.connect.transforms.shared.structs import ReadsFields

_CHANGE_EVENT: Final = frozenset({"before", "after", "op"})


class RequiresFields(ReadsFields):
    """A transformation that fails a record without the fields that it names.

    One record can't tell a misspelt name from a field that only this record lacks. So a missing field stops
    the task until some record has had it, because an error policy would otherwise skip every record.
    """

    advice_for_events: ClassVar[str] = "Apply ExtractNewRecordState first."

    optional_fields: list[str] = setting(default=[], check=check_no_empty_names)
    """The named fields that a record may lack. It fails if it lacks another one, which could be misspelt."""

    @cached_property
    def found_names(self) -> set[str]:
        """The names that have matched a field, and so aren't misspelt."""
        return set()

    def require(self, names: Iterable[str], present: Collection[str], record: Record) -> None:
        """Raise unless the record has each of these fields."""
        for name in names:
            if name in present:
                self.found_names.add(name)
            else:
                self.reject_missing(name, present, record)

    def reject_missing(self, name: str, present: Collection[str], record: Record) -> None:
        """Raise for a field that the record lacks, unless it is optional."""
        if name in self.optional_fields:
            return

        if _CHANGE_EVENT.issubset(present):
            advice = f"In a change event, the columns are nested. {self.advice_for_events}"
        else:
            advice = (
                "Correct the name, apply Flatten first if the field is nested, or add it to optional.fields "
                "if some records lack it."
            )
        error = DataError if self.is_tolerable(name, record) else ConnectError
        raise error(f"The record has no field {name}. {advice}")

    def is_tolerable(self, name: str, record: Record) -> bool:
        """Return whether the error policy may handle a record that lacks this field."""
        del record
        return name in self.found_names
