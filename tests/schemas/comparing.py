"""Compare schemas that tests write as Python values."""

import json

from ottla.schemas.conflicts import Budget, Conflict
from ottla.schemas.formats import compare, parse
from ottla.schemas.parsed import Kind


def conflicts(kind: Kind, reader: object, writer: object, *, is_lenient: bool = False) -> list[Conflict]:
    ours, theirs = (
        parse(kind, str(each) if kind == "PROTOBUF" else json.dumps(each)) for each in (reader, writer)
    )
    return compare(ours, theirs, Budget(), is_lenient=is_lenient)


def broken(kind: Kind, reader: object, writer: object, *, is_lenient: bool = False) -> str:
    """Return each place with the rule that it breaks."""
    found = conflicts(kind, reader, writer, is_lenient=is_lenient)
    for each in found:
        assert each.describe("version 1", is_reader_new=True) != ""
        assert each.describe("version 1", is_reader_new=False) != ""
    return ", ".join(f"{each.path} {each.rule.name}" for each in found)
