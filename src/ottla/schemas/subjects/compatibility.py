"""Checks a new schema against a subject's earlier versions, according to its compatibility level."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from ottla.schemas.assumptions import CONFLICTS_MAX
from ottla.schemas.conflicts import Budget
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import compare, compare_with_history
from ottla.schemas.parsed import Parsed
from ottla.schemas.schema import SchemaDefinition, Version
from ottla.schemas.subjects.config import Config
from ottla.schemas.subjects.parser import Parser


def incompatibilities(
    parser: Parser, new: SchemaDefinition, earlier: Sequence[Version], config: Config
) -> list[str]:
    """Return the reasons why a schema is incompatible with the `earlier` versions (oldest first).

    Raises InvalidSchema.
    """
    parsed = parser.parse(new)
    budget = Budget()
    if config.group is not None:
        earlier = [
            version
            for version in earlier
            if version.property_of(config.group) == new.property_of(config.group)
        ]

    for old in config.compared(earlier):
        try:
            old_parsed = parser.parse(old)
        except InvalidSchema as error:  # another registry accepted this version
            return [f"It can't be compared with version {old.version}. {error} Delete that version."]
        if texts := list(
            islice(conflicts_with(parsed, old_parsed, old.version, config, budget), CONFLICTS_MAX)
        ):
            return texts
    return conflicts_with_history(parsed, _parsable(parser, earlier[::-1]), config, budget)


def _parsable(parser: Parser, versions: Sequence[Version]) -> Iterator[tuple[int, Parsed]]:
    for version in versions:
        try:
            parsed = parser.parse(version)
        except InvalidSchema:  # another registry accepted this version
            continue
        yield version.version, parsed


def conflicts_with_history(
    new: Parsed, earlier: Iterable[tuple[int, Parsed]], config: Config, budget: Budget
) -> list[str]:
    """Return the conflicts that only the whole history shows, at any level except NONE.

    `earlier` has the versions with their numbers, newest first. Raises InvalidSchema.
    """
    if config.level == "NONE":
        return []
    conflicts = islice(compare_with_history(new, earlier, budget), CONFLICTS_MAX)
    return [conflict.describe(f"version {number}", is_reader_new=True) for number, conflict in conflicts]


def conflicts_with(new: Parsed, old: Parsed, number: int, config: Config, budget: Budget) -> Iterator[str]:
    """Yield the reasons why `new` is incompatible with `old`.

    `number` is the version number of `old`. Raises InvalidSchema.
    """
    for reader, writer, direction in ((new, old, "BACKWARD"), (old, new, "FORWARD")):
        if config.level.startswith(("FULL", direction)):
            for conflict in compare(reader, writer, budget, is_lenient=config.is_lenient):
                yield conflict.describe(f"version {number}", is_reader_new=direction == "BACKWARD")
