"""Serializes a parsed Avro schema as the Java library does, so equal schemas yield equal strings."""

from collections.abc import Collection
from typing import Any, Final

from ottla.schemas.avro.types import Field, Type
from ottla.schemas.json_text import read_json, write_json

_ORDER: Final = (
    *("namespace", "doc", "default", "order", "fields", "symbols", "size", "items", "values"),
    *(None, "aliases"),
)
"""The order of the JSON keys after `type` and `name`. None stands for all other keys."""
_RESERVED: Final = {"aliases", "doc", "fields", "items", "name", "namespace", "size", "symbols", "values"}
_OWN: Final = {
    "record": {"aliases", "doc"},
    "enum": {"aliases", "doc", "symbols"},
    "fixed": {"aliases", "doc", "size"},
}
"""The reserved attributes that each kind of type keeps. The Java library drops the rest."""


def write(root: Type, referenced: Collection[str], *, is_sorted: bool) -> str:
    """Serialize a type as JSON. The `referenced` types appear by name only, without a definition."""
    written = set(referenced)

    def to_json(type_: Type, namespace: str) -> Any:
        if type_.kind == "union":
            return [to_json(branch, namespace) for branch in type_.inner]
        if type_.name in written:
            return type_.simple_name if type_.namespace == namespace else type_.name

        head = {"type": type_.kind}
        more = _type_attributes(type_)
        if type_.name:
            written.add(type_.name)
            head["name"] = type_.simple_name
            more |= {} if type_.namespace == namespace else {"namespace": type_.namespace}
        if type_.kind == "record":
            more["fields"] = [
                {
                    "name": field.name,
                    "type": to_json(field.type, type_.namespace),
                    **ordered(_field_attributes(field)),
                }
                for field in type_.fields.values()
            ]
        elif type_.inner:
            more["items" if type_.kind == "array" else "values"] = to_json(type_.inner[0], namespace)
        return head | ordered(more) if more else type_.kind

    def ordered(attributes: dict[str, Any]) -> dict[str, Any]:
        keys = sorted(attributes) if is_sorted else attributes
        ranked = sorted(keys, key=lambda key: _ORDER.index(key if key in _ORDER else None))
        return {key: _sorted_value(key, attributes[key]) if is_sorted else attributes[key] for key in ranked}

    return write_json(to_json(root, ""))


def _type_attributes(type_: Type) -> dict[str, Any]:
    foreign = _RESERVED - _OWN.get(type_.kind, set())
    attributes = {key: value for key, value in type_.attributes.items() if key not in foreign}
    if type_.kind == "enum" and attributes.get("default") is None:
        attributes.pop("default", None)
    return _without_empty_parts(attributes, type_.namespace)


def _field_attributes(field: Field) -> dict[str, Any]:
    attributes = dict(field.attributes)
    if (order := str(attributes.pop("order", "ascending")).lower()) != "ascending":
        attributes["order"] = order
    return _without_empty_parts(attributes, "")


def _without_empty_parts(attributes: dict[str, Any], namespace: str) -> dict[str, Any]:
    """Drop a `doc` that isn't a string, and deduplicate the aliases, stripping `namespace` from them."""
    if not isinstance(attributes.get("doc"), str):
        attributes.pop("doc", None)
    aliases = [
        alias.rpartition(".")[2] if alias.rpartition(".")[0] == namespace else alias
        for alias in attributes.pop("aliases", ())
    ]
    return attributes | {"aliases": list(dict.fromkeys(aliases))} if aliases else attributes


def _sorted_value(key: str, value: Any) -> Any:
    """Normalize an attribute's value by sorting the parts whose order doesn't matter."""
    if key == "aliases" and isinstance(value, list):
        return sorted(value, key=str)
    is_type = key in ("fields", "items", "values")
    return value if is_type or not isinstance(value, dict) else read_json(write_json(value, is_sorted=True))
