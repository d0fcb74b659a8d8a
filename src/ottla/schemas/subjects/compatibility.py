"""Applies a level of compatibility to the versions of a subject."""

from collections.abc import Iterator, Sequence
from itertools import islice

from ottla.schemas.assumptions import CONFLICTS_MAX
from ottla.schemas.conflicts import Budget
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import compare
from ottla.schemas.parsed import Parsed
from ottla.schemas.schema import Schema, Version
from ottla.schemas.subjects.config import Config
from ottla.schemas.subjects.parser import Parser


def incompatibilities(parser: Parser, new: Schema, earlier: Sequence[Version], config: Config) -> list[str]:
    """Return why a schema can't follow the `earlier` versions, the oldest first. Raises InvalidSchema."""
    parsed, budget = parser.parse(new), Budget()
    if config.group is not None:
        earlier = [each for each in earlier if each.property_of(config.group) == new.property_of(config.group)]
    for old in reversed(earlier if config.level.endswith("TRANSITIVE") else earlier[-1:]):
        if texts := list(islice(_against(parser, parsed, old, config, budget), CONFLICTS_MAX)):
            return texts
    return []


def _against(parser: Parser, new: Parsed, old: Version, config: Config, budget: Budget) -> Iterator[str]:
    direction, name = config.level.partition("_")[0], f"version {old.version}"
    if direction == "NONE":
        return
    try:
        parsed = parser.parse(old)
    except InvalidSchema as error:  # another registry has accepted it
        yield f"It can't be compared with {name}. {error} Delete that version, or set the level to NONE."
        return
    for reader, writer, is_reader_new in ((new, parsed, True), (parsed, new, False)):
        if direction in ("FULL", "BACKWARD" if is_reader_new else "FORWARD"):
            for conflict in compare(reader, writer, budget, is_lenient=config.is_lenient):
                yield conflict.describe(name, is_reader_new=is_reader_new)
