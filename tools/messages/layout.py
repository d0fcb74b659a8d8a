"""Splits a struct into the parts that generated code reads in one step: fixed-size runs or single fields."""

from collections.abc import Iterator
from dataclasses import dataclass

from tools.messages.definitions import Definition, FieldSpec, Structure
from tools.messages.types import CODES


@dataclass(frozen=True, slots=True)
class Run:
    """A run of adjacent fixed-size fields. `closes` is true if only tagged fields follow it."""

    fields: tuple[FieldSpec, ...]
    closes: bool


def parts(structure: Structure) -> Iterator[Run | FieldSpec]:
    """Yield the untagged fields in wire order. The last part is always a run, which may be empty."""
    run: list[FieldSpec] = []
    for field in structure.fields:
        if field.tag is not None:
            continue
        if field.type in CODES:
            run.append(field)
            continue

        if run:
            yield Run(tuple(run), closes=False)
            run = []
        yield field

    yield Run(tuple(run), closes=True)


def tagged(structure: Structure) -> list[FieldSpec]:
    fields = (field for field in structure.fields if field.tag is not None)
    return sorted(fields, key=lambda field: field.tag or 0)


def has_only_unknown_tags(definition: Definition, structure: Structure, version: int) -> bool:
    """Return whether this version is flexible but defines no tagged fields."""
    known = any(version in field.versions for field in tagged(structure))
    return version in definition.flexible and not known
