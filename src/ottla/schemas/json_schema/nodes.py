"""A parsed JSON Schema: a graph of nodes, which have the keywords of draft 2020-12 that restrict values."""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any, Final

from ottla.schemas.conflicts import Budget
from ottla.schemas.json_text import write_json

TYPES: Final = ("null", "boolean", "integer", "number", "string", "array", "object")


class Node(dict[str, Any]):
    """Keywords, whose schemas are nodes. `$ref` is a part of `allOf`, and `const` is an `enum`.

    A `$ref` to the schema of a draft itself is the keyword `metaschema`, with the name of that draft.
    Nodes can form cycles, so they are equal only to themselves.
    """

    source: Mapping[str, Any] = MappingProxyType({})
    """Its JSON, which also has the annotations."""

    __eq__, __ne__, __hash__ = object.__eq__, object.__ne__, object.__hash__  # type: ignore[assignment]


ANYTHING: Final = Node()
NOTHING: Final = Node(type=frozenset())
Parts = tuple[Node, ...]
"""Nodes that all apply to one value."""


def parts_of(nodes: Iterable[Node], budget: Budget) -> Parts:
    """Return the nodes with all that their `allOf` includes, except those that restrict nothing."""
    found = list(dict.fromkeys(nodes))
    known = set(found)
    for node in found:  # also visits the nodes that the loop appends
        budget.spend(len(node.get("allOf", ())) // 2)
        new = [each for each in dict.fromkeys(node.get("allOf", ())) if each not in known]
        known.update(new)
        found += new
    return tuple(each for each in found if each.keys() - {"allOf"})


def type_of(value: Any) -> str:
    """Return the narrowest type of a JSON value."""
    if isinstance(value, float):
        return "integer" if value.is_integer() else "number"
    names = {bool: "boolean", int: "integer", str: "string", list: "array", dict: "object"}
    return names.get(type(value), "null")


def enum_of(values: Iterable[Any]) -> dict[str, Any]:
    """Return values by their JSON. Unlike Python, JSON Schema tells 1 from true, but not from 1.0."""
    exact = (int(each) if type_of(each) == "integer" else each for each in values)
    return {write_json(each, is_sorted=True): each for each in exact}
