"""Splits the values that a JSON Schema allows into cases, each with one type and no alternatives."""

from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any, Final, NamedTuple

from ottla.schemas.conflicts import Budget
from ottla.schemas.json_schema.nodes import ANYTHING, TYPES, Node, Parts, enum_of, flatten_nodes, type_of

_ALL_VALUES: Final = {"null": enum_of([None]), "boolean": enum_of([False, True])}
_OBJECT_KEYWORDS: Final = {"allOf", "properties", "required", "additionalProperties", "patternProperties"}
"""A schema that only uses these keywords allows every value that isn't an object."""
_COMPILATION_STEPS: Final = 1_000
"""The cost of compiling a pattern. It is set high enough that all of one request's patterns fit in the
cache."""


class Case(NamedTuple):
    """A set of values. It may include more values than the schema allows, but never fewer."""

    budget: Budget
    parts: Parts
    type: str
    """The JSON type of the values. Here, `number` means only the numbers that are not integers."""
    json: str | None = None
    """The JSON text of `value`, if that is the case's only value."""
    value: Any = None
    excluded: Parts = ()
    """Nodes that none of the case's values match, namely the other branches of each `oneOf`."""

    def all(self, keyword: str) -> list[Any]:
        """Return a keyword's value from each part that uses it."""
        return [part[keyword] for part in self.parts if keyword in part]

    @property
    def required(self) -> frozenset[str]:
        return frozenset(self._names("required"))

    @property
    def tags(self) -> set[str]:
        """The properties that OpenAPI's `discriminator` names.

        Writers set these properties even if they are optional.
        """
        discriminators = (part.source.get("discriminator") for part in self.parts)
        return {str(tag.get("propertyName")) for tag in discriminators if isinstance(tag, dict)}

    @property
    def declared(self) -> list[str]:
        """The names of the declared properties."""
        return list(dict.fromkeys(self._names("properties")))

    def property_schemas(self, name: str) -> list[Node]:
        return [
            node for part in self.parts for node in property_schemas(part, name, self.budget, is_certain=True)
        ]

    def _names(self, keyword: str) -> list[str]:
        names = [name for names in self.all(keyword) for name in names]
        self.budget.spend(len(names) // 10)
        return names


def cases_of(nodes: Iterable[Node], budget: Budget, done: frozenset[int] = frozenset()) -> Iterator[Case]:
    """Yield cases that together cover every value that satisfies all of `nodes`.

    `done` holds the ids of the lists of alternatives that have already been split.
    """
    parts = flatten_nodes(nodes, budget)
    budget.spend(1 + len(parts))
    lists = (part[key] for part in parts for key in ("anyOf", "oneOf") if key in part)
    if (branches := next((branches for branches in lists if id(branches) not in done), None)) is not None:
        is_exclusive = any(part.get("oneOf") is branches for part in parts)
        untyped = {
            index
            for index, branch in enumerate(branches)
            if is_exclusive
            and all(part.keys() <= _OBJECT_KEYWORDS for part in flatten_nodes([branch], budget))
        }
        for index, branch in enumerate(branches):
            others = (*branches[:index], *branches[index + 1 :]) if is_exclusive else ()
            budget.spend(len(others) // 100)
            has_only_objects = len(untyped) > (index in untyped)  # non-objects would match two branches
            for case in cases_of((*parts, branch), budget, done | {id(branches)}):
                if case.type == "object" or not has_only_objects:
                    yield case._replace(excluded=(*case.excluded, *others))
        return

    enums = [part["enum"] for part in parts if "enum" in part]
    for type_ in TYPES:
        if all(type_ in part.get("type", TYPES) for part in parts):
            values = enums[0] if enums else _ALL_VALUES.get(type_)
            if values is None:
                yield Case(budget, parts, type_)
                continue
            budget.spend(len(values) * len(enums) // 10)
            for json, value in values.items():
                if type_of(value) == type_ and all(json in enum for enum in enums):
                    yield Case(budget, parts, type_, json, value)


def property_schemas(node: Node, name: str, budget: Budget, *, is_certain: bool) -> list[Node]:
    """Return the subschemas of `node` that apply to a property.

    If a pattern can't be evaluated, its schema is included unless `is_certain` is set.
    """
    patterns = node.get("patternProperties", {})
    results = [(matches(pattern, name, budget), schema) for pattern, schema in patterns.items()]
    matching = [schema for result, schema in results if result or (result is None and not is_certain)]
    if name in node.get("properties", ()):
        return [node["properties"][name], *matching]
    is_matched = any(result or (result is None and is_certain) for result, _ in results)
    return matching if is_matched else [*matching, node.get("additionalProperties", ANYTHING)]


def item_schema(node: Node, index: int) -> Node:
    prefix = node.get("prefixItems", ())
    item: Node = prefix[index] if index < len(prefix) else node.get("items", ANYTHING)
    return item


def matches(pattern: str, text: str, budget: Budget) -> bool | None:
    """Search `text` in linear time. Returns None if the pattern is invalid or needs backtracking."""
    budget.spend_once(pattern, _COMPILATION_STEPS)
    compiled = _compiled(pattern)
    budget.spend(1 if compiled is None else 1 + len(text) * compiled.programsize // 1_000)
    return None if compiled is None else compiled.search(text) is not None


@lru_cache(300)
def _compiled(pattern: str) -> Any:
    import re2  # not in the `schemas` extra, since only a registry compares schemas

    options = re2.Options()
    options.log_errors = False
    options.max_mem = 2**18
    try:
        return re2.compile(pattern, options)
    except re2.error:
        return None
