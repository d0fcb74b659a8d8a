"""Parses and validates an Avro schema, and resolves its names."""

import re
from collections import Counter
from collections.abc import Iterable
from typing import Any, Final

from ottla.schemas.avro.types import NAMED, PRIMITIVES, Field, Type
from ottla.schemas.avro.write import write
from ottla.schemas.errors import InvalidSchema, shown
from ottla.schemas.json_text import read_json
from ottla.schemas.parsed import Dependencies, Parsed

_NAME: Final = re.compile(r"[^\W\d]\w*")
"""Matches a valid name. Like the Java library, it accepts non-ASCII letters."""
_NAME_LENGTH_MAX: Final = 1_000
"""The maximum length of a full name. This bounds memory use, because each type keeps a copy of its
namespace."""
_INNER_KEYS: Final = {"array": "items", "map": "values"}
_TEXT_OR_NOT_FINITE: Final = re.compile(r'"(?:[^"\\]++|\\.)*+"?|(NaN|-?Infinity)', re.DOTALL)


def parse(text: str, dependencies: Dependencies) -> Parsed:
    """Parse an Avro schema. Raises InvalidSchema."""
    named: dict[str, Type] = {}
    for _, dependency in dependencies:
        _Parser(named).type_of(_read(dependency), "")
    parser = _Parser(named)
    root = parser.type_of(_read(text), "")

    referenced = named.keys() - parser.defined
    plain, normalized = (write(root, referenced, is_sorted=is_sorted) for is_sorted in (False, True))
    return Parsed("AVRO", plain, normalized, plain, normalized, root.name or None, root)


def _read(text: str) -> Any:
    """Parse a schema's JSON. Like the Java library, we accept unquoted NaN and Infinity."""
    return read_json(_TEXT_OR_NOT_FINITE.sub(lambda found: f'"{found[1]}"' if found[1] else found[0], text))


class _Parser:
    """Parses one schema. The schema may redefine a referenced type, as some serializers do."""

    def __init__(self, named: dict[str, Type]) -> None:
        self._named = named
        self.defined: set[str] = set()

    def type_of(self, schema: Any, namespace: str) -> Type:
        match schema:
            case str():
                return self._find(schema, namespace)
            case list():
                return _union([self.type_of(branch, namespace) for branch in schema])
            case {"type": str(kind)} if kind in (*NAMED, "error"):
                return self._define(schema, namespace)
            case {"type": "array" | "map" as kind}:
                inner = self.type_of(_required(schema, _INNER_KEYS[kind], object), namespace)
                return Type(kind, _without(schema, "type", _INNER_KEYS[kind]), inner=[inner])
            case {"type": str(kind)} if kind in PRIMITIVES:
                return Type(kind, _without(schema, "type"))
            case {"type": str(name)}:
                return self._find(name, namespace)
        raise InvalidSchema(f'{shown(schema)} is not a type. Write a name, a list or {{"type": NAME}}.')

    def _find(self, name: str, namespace: str) -> Type:
        if name in PRIMITIVES:
            return Type(name)
        if type_ := self._named.get(full_name(name, namespace)) or self._named.get(name):
            return type_
        raise InvalidSchema(
            f"the type {shown(name)} is not defined. Define it before its first use, or add a reference."
        )

    def _define(self, schema: dict[str, Any], namespace: str) -> Type:
        if schema.get("namespace") is not None:
            namespace = _required(schema, "namespace", str)
        name = full_name(_required(schema, "name", str), namespace)
        if len(name) > _NAME_LENGTH_MAX:
            raise InvalidSchema(f"the name {shown(name)} has more than {_NAME_LENGTH_MAX} characters.")

        kind = "record" if schema["type"] == "error" else schema["type"]
        defined = Type(kind, _without(schema, "type", "name", "namespace", "fields"), name)
        _check_names("Type names", [defined.simple_name])
        if name in self.defined or name in PRIMITIVES:
            raise InvalidSchema(
                f"the type {shown(name)} is defined twice. Define it once, and refer to it by name after "
                "that."
            )

        self.defined.add(name)
        self._named[name] = defined
        defined.aliases = frozenset(full_name(alias, defined.namespace) for alias in _aliases(schema))

        if kind == "record":
            fields = [self._field(field, defined.namespace) for field in _required(schema, "fields", list)]
            _check_names(f"The fields of {shown(name)}", [field.name for field in fields])
            defined.fields = {field.name: field for field in fields}
        elif kind == "enum":
            _check_names(f"The symbols of {shown(name)}", symbols := _required(schema, "symbols", list))
            if schema.get("default") not in (None, *symbols):
                raise InvalidSchema(f"the default of {shown(name)} is not one of its symbols.")
        elif _required(schema, "size", int) < 0:
            raise InvalidSchema(f"the size of {shown(name)} is negative.")
        return defined

    def _field(self, schema: Any, namespace: str) -> Field:
        name = _required(schema, "name", str)
        _aliases(schema)
        type_ = self.type_of(_required(schema, "type", object), namespace)
        return Field(name, type_, _without(schema, "name", "type"))


def _union(branches: list[Type]) -> Type:
    if any(branch.kind == "union" for branch in branches):
        raise InvalidSchema("a union contains a union. Put all branches into one list.")
    if twice := _repeated(branch.name or branch.kind for branch in branches):
        raise InvalidSchema(f"a union has the branch {shown(twice)} twice.")
    return Type("union", inner=branches)


def _check_names(owner: str, names: list[Any]) -> None:
    for name in names:
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise InvalidSchema(
                f"{shown(name)} is not a valid name. {owner} may contain only letters, digits and _, and "
                "can't start with a digit."
            )
    if twice := _repeated(names):
        raise InvalidSchema(f"{shown(twice)} appears twice. {owner} must differ.")


def _aliases(schema: dict[str, Any]) -> list[str]:
    aliases = schema.get("aliases", [])
    if not isinstance(aliases, list) or not all(isinstance(alias, str) for alias in aliases):
        raise InvalidSchema(f"the aliases of {shown(schema['name'])} must be a list of names.")
    return aliases


def _required(schema: Any, key: str, expected: type) -> Any:
    value = schema.get(key) if isinstance(schema, dict) else None
    if value is None or isinstance(value, bool) or not isinstance(value, expected):
        form = {str: "a string", list: "a list", int: "an integer"}.get(expected, "a type")
        raise InvalidSchema(f'"{key}" must be {form} in {shown(schema)}.')
    return value


def _repeated(names: Iterable[str]) -> str | None:
    return next((name for name, count in Counter(names).items() if count > 1), None)


def _without(schema: dict[str, Any], *keys: str) -> dict[str, Any]:
    return {key: value for key, value in schema.items() if key not in keys}


def full_name(name: str, namespace: str) -> str:
    return name.removeprefix(".") if "." in name or not namespace else f"{namespace}.{name}"
