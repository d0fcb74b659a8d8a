"""A parsed JSON Schema, as a graph of nodes that only use draft 2020-12's validation keywords."""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any, Final

from ottla.schemas.conflicts import Budget
from ottla.schemas.json_text import write_json

TYPES: Final = ("null", "boolean", "integer", "number", "string", "array", "object")


class Node(dict[str, Any]):
    """A schema's keywords, with each subschema represented by another node.

    The parser stores `$ref` as an entry of `allOf`, and `const` as an `enum` with one value.

    A `$ref` to a draft's own metaschema is stored as the keyword `metaschema`, with the name of that draft.
    Because nodes can form cycles, they are compared by identity.
    """

    source: Mapping[str, Any] = MappingProxyType({})
    """The node's original JSON, including annotations."""

    __eq__ = object.__eq__
    __ne__ = object.__ne__
    __hash__ = object.__hash__  # type: ignore[assignment]


ANYTHING: Final = Node()
NOTHING: Final = Node(type=frozenset())
Parts = tuple[Node, ...]
"""A group of nodes that all apply to the same value."""


def flatten_nodes(nodes: Iterable[Node], budget: Budget) -> Parts:
    """Flatten the nodes and their `allOf` lists, dropping any node that doesn't restrict anything."""
    parts = list(dict.fromkeys(nodes))
    seen = set(parts)
    for node in parts:  # the list grows as we iterate
        budget.spend(len(node.get("allOf", ())) // 2)
        new = [part for part in dict.fromkeys(node.get("allOf", ())) if part not in seen]
        seen.update(new)
        parts += new
    return tuple(part for part in parts if part.keys() - {"allOf"})


def type_of(value: Any) -> str:
    """Return the narrowest type of a JSON value."""
    if isinstance(value, float):
        return "integer" if value.is_integer() else "number"
    names = {bool: "boolean", int: "integer", str: "string", list: "array", dict: "object"}
    return names.get(type(value), "null")


def enum_of(values: Iterable[Any]) -> dict[str, Any]:
    """Index values by their JSON text. In JSON Schema, 1 equals 1.0 but differs from true."""
    exact = (int(value) if type_of(value) == "integer" else value for value in values)
    return {write_json(value, is_sorted=True): value for value in exact}
