"""Parses a JSON Schema.

Each `$ref` is resolved against the schema's references, and is never fetched.
"""

import re
from collections.abc import Callable
from graphlib import CycleError, TopologicalSorter
from typing import Any, Final, NamedTuple
from urllib.parse import unquote, urldefrag, urljoin

from ottla.schemas.errors import InvalidSchema, shown
from ottla.schemas.json_schema.nodes import ANYTHING, NOTHING, TYPES, Node, enum_of, type_of
from ottla.schemas.json_text import read_json, write_json
from ottla.schemas.parsed import Dependencies, Parsed

CHECKS_MAX: Final = 10_000
"""How many subschemas may apply to one value. A choice among 1,000 referenced types needs 2,000."""
TOO_MANY_CHECKS: Final = (
    f"checks one value against more than {CHECKS_MAX:,} subschemas. Nest fewer anyOf, oneOf and allOf"
)

_SCHEMAS: Final = (
    *("items", "additionalProperties", "not", "if", "then", "else", "contains", "propertyNames"),
    *("unevaluatedItems", "unevaluatedProperties"),
)
_LISTS: Final = ("allOf", "anyOf", "oneOf", "prefixItems")
_MAPS: Final = ("properties", "patternProperties", "dependentSchemas")
_COUNTS: Final = [
    f"{end}{of}" for end in ("min", "max") for of in ("Length", "Items", "Properties", "Contains")
]
_PLAIN: Final = {
    **dict.fromkeys(_COUNTS, "integer"),
    **dict.fromkeys(("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"), "number"),
    **dict.fromkeys(("pattern", "format", "contentEncoding"), "string"),
    "uniqueItems": "boolean",
}
"""The keywords that contain no subschemas, with the expected types of their values."""
_REFS: Final = ("$ref", "$dynamicRef", "$recursiveRef")
_DATA: Final = ("enum", "const", "default", "examples")
_NAMED_SCHEMAS: Final = (*_MAPS, "$defs", "definitions", "dependencies")
_URI_LENGTH_MAX: Final = 2_000
_METASCHEMA: Final = re.compile(
    r"https?://json-schema\.org/(draft-0[467]|draft/(?:2019-09|2020-12))/schema#?"
)
"""Matches the URIs of the metaschemas, which validators have built in."""


def parse(text: str, dependencies: Dependencies) -> Parsed:
    """Parse a JSON Schema. Raises InvalidSchema."""
    schema = read_json(text)
    parser = _Parser()
    for name, dependency in dependencies:
        parser.add(read_json(dependency), name)
    parser.add(schema, "")
    root = parser.resolve(schema)

    plain = write_json(schema)
    normalized = write_json(schema, is_sorted=True)
    title = schema.get("title") if isinstance(schema, dict) else None
    title = title if isinstance(title, str) else None
    refusal = f"it {TOO_MANY_CHECKS}." if parser.has_too_many_checks else None
    return Parsed("JSON", plain, normalized, plain, normalized, title, root, refusal)


class _Scope(NamedTuple):
    base: str
    """The URI against which a `$ref` is resolved."""
    is_old_draft: bool
    """Whether this is draft 7 or older, which ignores any keywords next to a `$ref`."""


class _Parser:
    def __init__(self) -> None:
        self._by_uri: dict[str, Any] = {}
        self._scopes: dict[int, _Scope] = {}
        """The scope of each JSON object, by its `id()`."""
        self._nodes: dict[int, Node] = {}
        self._pending: list[dict[str, Any]] = []
        self.has_too_many_checks = False
        """Whether `resolve` has found too many subschemas that apply to one value."""

    def add(self, document: Any, name: str) -> None:
        self._by_uri[name] = document
        draft = document.get("$schema", "") if isinstance(document, dict) else ""
        self._index(document, _Scope(name, is_old_draft="/draft-0" in str(draft)))

    def resolve(self, schema: Any) -> Node:
        root = self._node(schema)
        for subschema in self._pending:  # the list grows as we iterate
            self._fill(self._nodes[id(subschema)], subschema)

        in_place = ("allOf", "anyOf", "oneOf")
        written = set(self._nodes.values())  # without the nodes that stand for a `const` or a boolean
        graph = {
            node: [child for key in in_place for child in node.get(key, ()) if child in written]
            for node in self._nodes.values()
        }
        # A long list of plain choices, such as diagnosis codes, only takes linear time.
        checks_max = CHECKS_MAX + sum(not children for children in graph.values())
        checks: dict[Node, int] = {}
        try:
            for node in TopologicalSorter(graph).static_order():
                checks[node] = min(1 + sum(checks[child] for child in graph[node]), checks_max + 1)
        except CycleError:
            raise InvalidSchema(
                "a $ref refers to itself, without a property or an item in between."
            ) from None
        self.has_too_many_checks = max(checks.values(), default=0) > checks_max
        return root

    def _index(self, schema: Any, scope: _Scope, *, has_keywords: bool = True) -> None:
        """Record each object's scope, and index the objects that have their own URI."""
        if isinstance(schema, list):
            for item in schema:
                self._index(item, scope)
        elif isinstance(schema, dict):
            own = schema.get("$id", schema.get("id")) if has_keywords else None
            if isinstance(own, str):
                uri = _joined(scope.base, own).removesuffix("#")
                self._by_uri[uri] = schema
                scope = scope._replace(base=uri.partition("#")[0])
            for key in ("$anchor", "$dynamicAnchor"):
                if has_keywords and isinstance(anchor := schema.get(key), str):
                    self._by_uri[f"{scope.base}#{anchor}"] = schema
            self._scopes[id(schema)] = scope
            for key, value in schema.items():
                if not (has_keywords and key in _DATA):
                    self._index(value, scope, has_keywords=not (has_keywords and key in _NAMED_SCHEMAS))

    def _node(self, schema: Any) -> Node:
        if isinstance(schema, bool):
            return ANYTHING if schema else NOTHING
        if not isinstance(schema, dict) or id(schema) not in self._scopes:
            raise InvalidSchema(
                f'{shown(schema)} is not a schema. Write an object such as {{"type": "string"}}.'
            )
        if id(schema) not in self._nodes:
            self._nodes[id(schema)] = Node()
            self._pending.append(schema)
        return self._nodes[id(schema)]

    def _fill(self, node: Node, schema: dict[str, Any]) -> None:
        scope = self._scopes[id(schema)]
        node.source = schema
        targets = [self._target(_typed(schema, key, "string"), scope) for key in _REFS if key in schema]
        keywords = {} if targets and scope.is_old_draft else _as_newest_draft(schema)
        for key in keywords:
            if (value := self._keyword(keywords, key)) is not None:
                node[key] = value

        if "const" in keywords:
            targets.append(Node(enum=enum_of([keywords["const"]])))
        if targets:
            node["allOf"] = [*node.get("allOf", ()), *targets]

    def _keyword(self, schema: dict[str, Any], key: str) -> Any:
        """Return the value to store for a keyword, or None if it doesn't restrict anything."""
        readers: dict[str, Callable[[], Any]] = {
            "type": lambda: _types(schema[key]),
            "enum": lambda: enum_of(_typed(schema, key, "array")),
            "required": lambda: _names(schema[key]),
            "dependentRequired": lambda: {k: _names(v) for k, v in _typed(schema, key, "object").items()},
        }

        if key in _SCHEMAS:
            return self._node(schema[key])
        if key in _LISTS:
            return [self._node(subschema) for subschema in _typed(schema, key, "array")]
        if key in _MAPS:
            return {name: self._node(subschema) for name, subschema in _typed(schema, key, "object").items()}
        if key == "multipleOf" and _typed(schema, key, "number") <= 0:
            raise InvalidSchema('"multipleOf" must be greater than 0.')
        return _typed(schema, key, _PLAIN[key]) if key in _PLAIN else readers.get(key, lambda: None)()

    def _target(self, ref: str, scope: _Scope) -> Node:
        for uri in (_joined(scope.base, ref), ref):  # a reference's name may match `$ref` verbatim
            document, fragment = urldefrag(uri) if "#" in uri else (uri, "")
            if uri in self._by_uri:
                return self._node(self._by_uri[uri])
            if document in self._by_uri and fragment[:1] in ("", "/"):
                return self._node(_follow(self._by_uri[document], fragment, ref))
        if known := _METASCHEMA.fullmatch(ref):
            return Node(metaschema=known[1])
        raise InvalidSchema(
            f"the $ref {shown(ref)} is not among its references, and the registry doesn't fetch remote "
            "schemas. Register that schema, and add a reference with this name."
        )


def _as_newest_draft(schema: dict[str, Any]) -> dict[str, Any]:
    """Translate keywords from older drafts to their current names."""
    newest = dict(schema)
    if isinstance(schema.get("items"), list):
        newest |= {"prefixItems": schema["items"], "items": schema.get("additionalItems", True)}
    for exclusive, inclusive in (("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")):
        if isinstance(schema.get(exclusive), bool) and newest.pop(exclusive) and inclusive in schema:
            newest[exclusive] = newest.pop(inclusive)
    if isinstance(schema.get("required"), bool):  # draft 3 syntax, which validators no longer support
        del newest["required"]
    if "dependencies" in schema:
        pairs = _typed(schema, "dependencies", "object").items()
        for key, has_names in (("dependentRequired", True), ("dependentSchemas", False)):
            if chosen := {
                name: dependency for name, dependency in pairs if isinstance(dependency, list) == has_names
            }:
                newest.setdefault(key, chosen)
    return newest


def _follow(schema: Any, pointer: str, ref: str) -> Any:
    """Return the target of a JSON pointer (RFC 6901)."""
    for step in unquote(pointer).split("/")[1:]:
        key = step.replace("~1", "/").replace("~0", "~")
        try:
            schema = schema[int(key) if isinstance(schema, list) else key]
        except (LookupError, TypeError, ValueError):
            raise InvalidSchema(f"the $ref {shown(ref)} has no target.") from None
    return schema


def _joined(base: str, ref: str) -> str:
    try:
        uri = base + ref if ref.startswith("#") else urljoin(base, ref)  # `urljoin` drops a base like urn:x
        urldefrag(uri)
    except ValueError:
        raise InvalidSchema(f"{shown(ref)} is not a URI.") from None
    if len(uri) > _URI_LENGTH_MAX:
        raise InvalidSchema(f"the URI {shown(uri)} is too long.")
    return uri


def _typed(schema: dict[str, Any], key: str, expected: str) -> Any:
    actual = type_of(schema[key])
    if actual != expected and (actual, expected) != ("integer", "number"):
        raise InvalidSchema(f'"{key}" must have the type {expected}, but is {shown(schema[key])}.')
    return schema[key]


def _types(given: Any) -> frozenset[str]:
    names = given if isinstance(given, list) else [given]
    if not all(name in TYPES for name in names):
        raise InvalidSchema(f"{shown(given)} is not a type. The types are {', '.join(TYPES)}.")
    return frozenset([*names, *["integer"] * ("number" in names)])


def _names(given: Any) -> frozenset[str]:
    if not isinstance(given, list) or not all(isinstance(name, str) for name in given):
        raise InvalidSchema(f"required properties must be a list of names, not {shown(given)}.")
    return frozenset(given)
