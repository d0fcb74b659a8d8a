"""Marks the strings in a generated JSON Schema that hold times.

JSON Schema's `format` can't do this. Its times need an offset, which a `datetime` may lack, and adding it to
a registered schema is an incompatible change. Validators and registries ignore our own keyword.
"""

from typing import Any, Final

from msgspec import inspect

KEYWORD: Final = "x-format"
_FORMATS: Final = {inspect.DateTimeType: "date-time", inspect.TimeType: "time"}


def mark_times(document: dict[str, Any], type_: Any) -> None:
    """Add `KEYWORD` to the schema that msgspec has generated for `type_`, wherever it has no `format`."""
    pending = [(inspect.type_info(type_), document)]
    entered = set()
    while pending:
        info, node = pending.pop()
        if reference := node.get("$ref"):
            if reference in entered:
                continue
            entered.add(reference)
            node = document["$defs"][reference.rpartition("/")[2]]

        if type(info) in _FORMATS and "format" not in node:
            node[KEYWORD] = _FORMATS[type(info)]
        pending += _parts(info, node)


def _parts(info: inspect.Type, node: dict[str, Any]) -> list[tuple[inspect.Type, dict[str, Any]]]:
    """Pair a type's parts with their schemas. Connect has no schema for other unions than optional values."""
    match info:
        case inspect.Metadata():
            return [(info.type, node)]
        case inspect.UnionType():
            types = [option for option in info.types if not isinstance(option, inspect.NoneType)]
            nodes = [option for option in node.get("anyOf", ()) if option != {"type": "null"}]
            return [(types[0], nodes[0])] if len(types) == len(nodes) == 1 else []
        case inspect.CollectionType() if "items" in node:
            return [(info.item_type, node["items"])]
        case inspect.DictType() if "additionalProperties" in node:
            return [(info.value_type, node["additionalProperties"])]
        case inspect.StructType() | inspect.DataclassType() | inspect.TypedDictType() if "properties" in node:
            return [(field.type, node["properties"][field.encode_name]) for field in info.fields]
    return []
