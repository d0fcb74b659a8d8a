"""Finds numbers that a new `.proto` file reuses, although an earlier version has removed them.

Each step looks harmless: one version removes `weight = 2`, and the next adds `dose = 2`. But the topic still
has records with weights, which would now be read as doses.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from google.protobuf.descriptor import FieldDescriptor

from ottla.schemas.conflicts import Budget, Conflict, Rule
from ottla.schemas.protobuf.compare import can_read_field
from ottla.schemas.protobuf.parse import File, defining_file

_ADVICE: Final = "Use a new number, or restore the same name and type."
_REUSED: Final = Rule(
    "NUMBER_REUSED",
    "{writer} used the number {number} for {theirs}, whose values would be misread.",
    _ADVICE,
    _ADVICE,
)
_Numbers = dict[tuple[str, int], list[Any]]
"""Fields and enum values, by their type's full name and their number. Aliases share a number."""


def reused_numbers(
    new: File, earlier: Iterable[tuple[int, File]], budget: Budget
) -> Iterator[tuple[int, Conflict]]:
    """Yield each conflict with the number of its version. `earlier` is newest first, and is read lazily."""
    versions = iter(earlier)
    if (latest := next(versions, None)) is None:
        return

    # The ordinary comparison covers the latest version's numbers, so a past reuse doesn't block the subject.
    current = _numbers(latest[1])
    added = {place: members for place, members in _numbers(new).items() if place not in current}

    while added and (version := next(versions, None)):
        old = _numbers(version[1])
        for place in sorted(added.keys() & old.keys()):
            ours, theirs = added.pop(place), old[place]
            if not any(_is_restored(one, other, budget) for one in ours for other in theirs):
                path = f"{place[0]}.{ours[0].name}"
                yield version[0], _REUSED.at(path, number=place[1], theirs=theirs[0].name)


def _is_restored(ours: Any, theirs: Any, budget: Budget) -> bool:
    are_fields = isinstance(ours, FieldDescriptor) and isinstance(theirs, FieldDescriptor)
    return ours.name == theirs.name and (not are_fields or can_read_field(ours, theirs, budget))


def _numbers(file: File) -> _Numbers:
    descriptor = defining_file(file.descriptor)
    messages = list(descriptor.message_types_by_name.values())
    enums = list(descriptor.enum_types_by_name.values())
    numbers: _Numbers = {}

    for message in messages:  # the list grows as we iterate
        messages += [nested for nested in message.nested_types if not nested.GetOptions().map_entry]
        enums += message.enum_types
        numbers |= {(message.full_name, field.number): [field] for field in message.fields}
    for enum in enums:
        for value in enum.values:
            numbers.setdefault((enum.full_name, value.number), []).append(value)
    return numbers
