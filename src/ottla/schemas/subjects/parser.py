"""Parses schemas with their references, and keeps the results in a bounded cache."""

from typing import Final, NamedTuple

from ottla.schemas.errors import InvalidSchema, shown
from ottla.schemas.formats import parse
from ottla.schemas.parsed import Kind, Parsed
from ottla.schemas.schema import SchemaDefinition, Version
from ottla.schemas.subjects.state import State

_DEPENDENCIES_MAX: Final = 500
_LENGTH_MAX: Final = 4 * 2**20
"""The maximum combined length of a schema and all of its dependencies."""
_CACHE_LENGTH_MAX: Final = 2 * _LENGTH_MAX
_ENTRY_LENGTH: Final = 10_000
"""The overhead of a cache entry, in characters."""


class _Source(NamedTuple):
    kind: Kind
    text: str
    dependencies: tuple[tuple[str, str], ...]

    @property
    def length(self) -> int:
        return _ENTRY_LENGTH + len(self.text) + sum(len(text) for _, text in self.dependencies)


class Parser:
    """A schema parser with an LRU cache. Not thread-safe."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._cache: dict[_Source, Parsed] = {}
        """The cached results, least recently used first."""
        self._cached_length = 0
        self._hashes: dict[str, tuple[int, int]] = {}

    def parse(self, schema: SchemaDefinition) -> Parsed:
        """Parse a schema with its references. Raises InvalidSchema."""
        source = _Source(schema.kind, schema.text, tuple(self._dependencies(schema).items()))
        if source.length > _LENGTH_MAX:
            raise InvalidSchema(f"with its references, it has more than {_LENGTH_MAX} characters.")

        if (parsed := self._cache.pop(source, None)) is None:
            parsed = parse(*source)
            self._cached_length += source.length
        self._cache[source] = parsed

        while self._cached_length > _CACHE_LENGTH_MAX:
            oldest = next(iter(self._cache))
            del self._cache[oldest]
            self._cached_length -= oldest.length
        return parsed

    def is_same(self, version: Version, parsed: Parsed, *, normalize: bool) -> bool:
        """Return whether a version's text describes the same schema as `parsed`.

        The text may have been stored by another registry.
        """
        if version.kind != parsed.kind:
            return False
        try:
            if version.guid not in self._hashes:  # a subject's versions may not all fit in the cache
                stored = self.parse(version)
                self._hashes[version.guid] = hash(stored.identity), hash(stored.normalized_identity)
            identity = _identity(parsed, normalize)
            is_likely = self._hashes[version.guid][normalize] == hash(identity)
            return is_likely and _identity(self.parse(version), normalize) == identity
        except InvalidSchema:
            return False

    def _dependencies(self, schema: SchemaDefinition) -> dict[str, str]:
        """Return the text of every direct and indirect reference, by name.

        If two references have the same name, the one that is fewer imports away wins.
        """
        nearest = {reference.name: reference for reference in schema.references}
        texts: dict[str, str] = {}
        stack = [(name, False) for name in reversed(nearest)]
        entered: set[str] = set()

        while stack:
            name, is_complete = stack.pop()
            found = self._state.version(nearest[name].subject, nearest[name].version)
            if found is None or found.kind != schema.kind or len(nearest) > _DEPENDENCIES_MAX:
                raise InvalidSchema(_why_missing(nearest[name].subject, nearest[name].version, found, schema))
            if is_complete:
                texts[name] = found.text
            elif name not in entered:
                entered.add(name)
                nearest = {nested.name: nested for nested in found.references} | nearest
                stack += [(name, True), *((nested.name, False) for nested in reversed(found.references))]
        return texts


def _identity(parsed: Parsed, normalize: bool) -> str:
    return parsed.normalized_identity if normalize else parsed.identity


def _why_missing(subject: str, number: int, found: Version | None, schema: SchemaDefinition) -> str:
    if found is None:
        return (
            f"it refers to version {number} of {shown(subject)}, which does not exist. Register that first."
        )
    if found.kind != schema.kind:
        return f"it is {schema.kind}, but refers to {shown(subject)}, which is {found.kind}."
    return f"it has more than {_DEPENDENCIES_MAX} references."
