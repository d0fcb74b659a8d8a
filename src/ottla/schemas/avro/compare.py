"""Checks Avro schemas for compatibility, following Avro's schema resolution rules.

In addition, changing a logical type must not change what the values mean, as going from milliseconds to
microseconds would.
"""

from collections.abc import Iterator
from typing import Any, Final

from ottla.schemas.assumptions import ComparisonCache
from ottla.schemas.avro.types import Field, Type
from ottla.schemas.avro.values import is_scalar_of
from ottla.schemas.conflicts import PATH_LENGTH_MAX, Budget, Conflict, Rule

_PROMOTIONS: Final = {
    "int": ("long", "float", "double"),
    "long": ("float", "double"),
    "float": ("double",),
    "string": ("bytes",),
    "bytes": ("string",),
}
"""Avro's type promotions, which map a writer's type to the other types that can read it."""
_NEW_FIELD: Final = "Keep the type, and add a new field with a default."
_NO_DEFAULT: Final = Rule(
    "READER_FIELD_MISSING_DEFAULT_VALUE",
    "{writer} doesn't have this field, and {reader} has no valid default for it.",
    'Give it a default, such as "type": ["null", …], "default": null. If you renamed it, add the old name '
    'to its "aliases".',
    "Keep the field. To remove it, first give it a default in a separate version.",
)
_TYPE: Final = Rule(
    "TYPE_MISMATCH", "{writer} writes {theirs}, which {reader} can't read as {ours}.", _NEW_FIELD, _NEW_FIELD
)
_MEANING: Final = Rule(
    "LOGICAL_TYPE_MISMATCH",
    "{writer} writes {theirs}, and {reader} would get different values by reading it as {ours}.",
    _NEW_FIELD,
    _NEW_FIELD,
)
_BRANCH: Final = Rule(
    "MISSING_UNION_BRANCH",
    "{writer} can write {theirs}, but {reader} reads only {ours}.",
    "Keep the branch.",
    "Add a new field with a default instead.",
)
_NAME: Final = Rule(
    "NAME_MISMATCH",
    "{writer} calls this type {theirs}, but {reader} calls it {ours}.",
    'Keep the name, or add "aliases": [NAME] with the old full name.',
    "Keep the name.",
)
_SYMBOLS: Final = Rule(
    "MISSING_ENUM_SYMBOLS",
    "{writer} can write {symbols}, which {reader} does not know.",
    'Keep the symbols, or give the enum a "default".',
    'First give the enum a "default" in a separate version.',
)
_SIZE: Final = Rule(
    "FIXED_SIZE_MISMATCH",
    "{writer} writes {theirs} bytes, but {reader} reads {ours}.",
    _NEW_FIELD,
    _NEW_FIELD,
)


def compare(reader: Type, writer: Type, budget: Budget) -> list[Conflict]:
    """Return the reasons why `reader` can't read everything that `writer` can write."""
    return _Comparison(budget).conflicts(reader, writer, reader.simple_name or "the schema")


class _Comparison:
    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._assumptions = ComparisonCache(budget)

    def conflicts(self, reader: Type, writer: Type, path: str) -> list[Conflict]:
        path = path[:PATH_LENGTH_MAX]
        return self._assumptions.conflicts((reader, writer), lambda: self._compare(reader, writer, path))

    def _compare(self, reader: Type, writer: Type, path: str) -> Iterator[Conflict]:
        if writer.kind == "union":
            for branch in writer.inner:
                yield from self.conflicts(reader, branch, path)
        elif reader.kind == "union":
            self._budget.spend(len(reader.inner) // 10)
            if (chosen := _branch_for(writer, reader)) is None:
                yield _BRANCH.at(path, ours=reader, theirs=writer)
            else:
                yield from self.conflicts(chosen, writer, path)
        elif not _can_read_kind(reader, writer):
            yield _TYPE.at(path, ours=reader, theirs=writer)
        elif not _has_name_of(reader, writer):
            yield _NAME.at(path, ours=reader, theirs=writer)
        elif (ours := _meaning(reader)) and (theirs := _meaning(writer)) and not _keeps_meaning(ours, theirs):
            yield _MEANING.at(path, ours=" ".join(map(str, ours)), theirs=" ".join(map(str, theirs)))
        else:
            yield from self._compare_contents(reader, writer, path)

    def _compare_contents(self, reader: Type, writer: Type, path: str) -> Iterator[Conflict]:
        ours = reader.attributes
        theirs = writer.attributes
        match reader.kind:
            case "array" | "map":
                yield from self.conflicts(reader.inner[0], writer.inner[0], f"{path}[]")
            case "fixed" if ours["size"] != theirs["size"]:
                yield _SIZE.at(path, ours=ours["size"], theirs=theirs["size"])
            case "enum" if ours.get("default") is None:
                self._budget.spend(len(theirs["symbols"]) // 100)
                if missing := set(theirs["symbols"]).difference(ours["symbols"]):
                    yield _SYMBOLS.at(path, symbols=", ".join(sorted(missing)))
            case "record":
                for field in reader.fields.values():
                    yield from self._compare_field(field, writer, f"{path}.{field.name}")

    def _compare_field(self, field: Field, writer: Type, path: str) -> Iterator[Conflict]:
        names = (field.name, *field.attributes.get("aliases", ()))
        self._budget.spend(len(names) // 10)
        if written := next((writer.fields[name] for name in names if name in writer.fields), None):
            yield from self.conflicts(field.type, written.type, path)
        elif "default" not in field.attributes or not self._is_valid_default(
            field.attributes["default"], field.type
        ):
            yield _NO_DEFAULT.at(path)

    def _is_valid_default(self, value: Any, type_: Type) -> bool:
        """Return whether a JSON value is a valid default for a type.

        Registries accept invalid defaults, but readers then fail on them.
        """
        symbols = type_.attributes["symbols"] if type_.kind == "enum" else ()
        self._budget.spend(1 + len(type_.fields) // 10 + len(symbols) // 100)
        match type_.kind, value:
            case "union", _:
                return any(self._is_valid_default(value, branch) for branch in type_.inner)
            case ("array", list()) | ("map", dict()):
                items = value.values() if isinstance(value, dict) else value
                return all(self._is_valid_default(item, type_.inner[0]) for item in items)
            case "record", dict():
                return all(
                    self._is_valid_default(value[name], field.type)
                    if name in value
                    else "default" in field.attributes
                    for name, field in type_.fields.items()
                )
        return is_scalar_of(value, type_)


def _branch_for(writer: Type, union: Type) -> Type | None:
    """Return the branch that a reader picks: the writer's own type, or else the first compatible one."""
    candidates = [
        branch for branch in union.inner if _can_read_kind(branch, writer) and _has_name_of(branch, writer)
    ]
    return min(
        candidates, key=lambda branch: (branch.kind, branch.name) != (writer.kind, writer.name), default=None
    )


def _can_read_kind(reader: Type, writer: Type) -> bool:
    return reader.kind == writer.kind or reader.kind in _PROMOTIONS.get(writer.kind, ())


def _has_name_of(reader: Type, writer: Type) -> bool:
    return reader.simple_name == writer.simple_name or writer.name in reader.aliases


def _meaning(type_: Type) -> tuple[Any, ...]:
    """Return the logical type with its parameters, or () if there is no logical type."""
    name = type_.attributes.get("logicalType")
    attributes = type_.attributes
    if name == "decimal":
        return name, "scale", attributes.get("scale", 0), "precision", attributes.get("precision")
    return () if name is None else (name,)


def _keeps_meaning(ours: tuple[Any, ...], theirs: tuple[Any, ...]) -> bool:
    """Return whether two logical types are the same.

    Decimals also count as the same if `ours` differs only in having a higher precision.
    """
    has_precisions = isinstance(ours[-1], int) and isinstance(theirs[-1], int)
    return ours == theirs or (has_precisions and ours[:-1] == theirs[:-1] and ours[-1] > theirs[-1])
