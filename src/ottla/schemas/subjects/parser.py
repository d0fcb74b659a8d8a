"""Parses schemas with their references, and remembers the results within a limit of memory."""

from typing import Final, NamedTuple

from ottla.schemas.errors import InvalidSchema, shown
from ottla.schemas.formats import parse
from ottla.schemas.parsed import Kind, Parsed
from ottla.schemas.schema import Schema, Version
from ottla.schemas.subjects.state import State

_DEPENDENCIES_MAX: Final = 500
_LENGTH_MAX: Final = 4 * 2**20
"""Of a text with all its dependencies."""
_CACHE_LENGTH_MAX: Final = 2 * _LENGTH_MAX
_ENTRY_LENGTH: Final = 10_000
"""What a parsed schema counts in addition to its texts."""


class _Source(NamedTuple):
    kind: Kind
    text: str
    dependencies: tuple[tuple[str, str], ...]

    @property
    def length(self) -> int:
        return _ENTRY_LENGTH + len(self.text) + sum(len(text) for _, text in self.dependencies)


class Parser:
    """For one thread at a time."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._cache: dict[_Source, Parsed] = {}
        """The least recently used first."""
        self._cached_length = 0
        self._hashes: dict[str, tuple[int, int]] = {}

    def parse(self, schema: Schema) -> Parsed:
        """Raises InvalidSchema."""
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
        """Return whether the text of a version is this schema. Another registry may have stored it."""
        if version.kind != parsed.kind:
            return False
        try:
            if version.guid not in self._hashes:  # a subject can have more versions than the cache holds
                stored = self.parse(version)
                self._hashes[version.guid] = hash(stored.identity), hash(stored.normalized_identity)
            identity = _identity(parsed, normalize)
            is_likely = self._hashes[version.guid][normalize] == hash(identity)
            return is_likely and _identity(self.parse(version), normalize) == identity
        except InvalidSchema:
            return False

    def _dependencies(self, schema: Schema) -> dict[str, str]:
        """Return the texts of all references by name. Of two with the same name, the nearer one counts."""
        nearest = {each.name: each for each in schema.references}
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
                nearest = {each.name: each for each in found.references} | nearest
                stack += [(name, True), *((each.name, False) for each in reversed(found.references))]
        return texts


def _identity(parsed: Parsed, normalize: bool) -> str:
    return parsed.normalized_identity if normalize else parsed.identity


def _why_missing(subject: str, number: int, found: Version | None, schema: Schema) -> str:
    if found is None:
        return (
            f"it refers to version {number} of {shown(subject)}, which does not exist. Register that first."
        )
    if found.kind != schema.kind:
        return f"it is {schema.kind}, and refers to {shown(subject)}, which is {found.kind}."
    return f"it has more than {_DEPENDENCIES_MAX} references."
