"""Parses and compares schemas of any format."""

from collections.abc import Iterable, Iterator
from importlib import import_module
from typing import Final

from ottla.schemas.conflicts import Budget, Conflict, Rule
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.parsed import Dependencies, Kind, Parsed

FOLDERS: Final[dict[Kind, str]] = {"JSON": "json_schema", "PROTOBUF": "protobuf", "AVRO": "avro"}
"""The package that implements each format. It must provide `parse.parse` and `compare.compare`.

The packages are imported on first use, because Protobuf needs optional dependencies.
"""
_OTHER_FORMAT: Final = Rule(
    "SCHEMA_TYPE_CHANGED",
    "{reader} is {ours}, but {writer} is {theirs}.",
    "Use a new topic for a different format.",
    "Use a new topic for a different format.",
)
_TOO_DEEP: Final = "its types are nested too deeply."


def parse(kind: Kind, text: str, dependencies: Dependencies = ()) -> Parsed:
    """Parse a schema of the format `kind`. Raises InvalidSchema."""
    try:
        parsed: Parsed = import_module(f"ottla.schemas.{FOLDERS[kind]}.parse").parse(text, dependencies)
    except RecursionError:
        raise InvalidSchema(_TOO_DEEP) from None
    return parsed


def compare(reader: Parsed, writer: Parsed, budget: Budget, *, is_lenient: bool = False) -> list[Conflict]:
    """Return the first few reasons why `reader` can't read `writer`'s data. Raises InvalidSchema.

    `is_lenient` only applies to JSON Schemas. It assumes that writers only write the properties that they
    declare.
    """
    if reader.kind != writer.kind:
        return [_OTHER_FORMAT.at("schemaType", ours=reader.kind, theirs=writer.kind)]

    options = {"is_lenient": is_lenient} if reader.kind == "JSON" else {}
    module = import_module(f"ottla.schemas.{FOLDERS[reader.kind]}.compare")
    try:
        return list(module.compare(reader.model, writer.model, budget, **options))
    except RecursionError:
        raise InvalidSchema(_TOO_DEEP) from None


def compare_with_history(
    new: Parsed, earlier: Iterable[tuple[int, Parsed]], budget: Budget
) -> Iterator[tuple[int, Conflict]]:
    """Yield the conflicts that no pair of versions shows, each with its version. Raises InvalidSchema."""
    if new.kind == "PROTOBUF":
        files = ((number, old.model) for number, old in earlier if old.kind == new.kind)
        yield from import_module("ottla.schemas.protobuf.removed_numbers").reused_numbers(
            new.model, files, budget
        )
