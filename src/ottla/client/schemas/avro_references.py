"""Avro schemas that only name some of their types."""

import json
from collections.abc import Iterator, Sequence
from typing import Any

from ottla.client.schemas.schema import Schema, parsed
from ottla.schemas.avro.parse import full_name
from ottla.schemas.avro.write import write


def with_references(text: str, references: Sequence[str]) -> Schema:
    """Return a schema that refers to those of `references` whose types it uses. Raises ValueError."""
    definitions = [(json.loads(each), each) for each in references]
    unused = {full_name(each["name"], each.get("namespace") or ""): text for each, text in definitions}
    done: dict[str, Schema] = {}

    def build(text: str) -> Schema:
        names = dict.fromkeys(_used_names(json.loads(text), ""))
        for name in names:
            if name in unused:
                done[name] = build(unused.pop(name))
        return Schema("AVRO", text, tuple((name, done[name]) for name in names if name in done))

    return build(text)


def standing_alone(schema: Schema) -> Any:
    """Return the JSON of a schema with the definitions of all its types. Raises ValueError."""
    return json.loads(write(parsed(schema).model, (), is_sorted=False) if schema.references else schema.text)


def _used_names(schema: Any, namespace: str) -> Iterator[str]:
    if isinstance(schema, str):
        yield from (full_name(schema, namespace), schema)
    elif isinstance(schema, list):
        for each in schema:
            yield from _used_names(each, namespace)
    elif isinstance(schema, dict):
        if "fields" in schema:
            name = full_name(schema.get("name", ""), schema.get("namespace", namespace) or "")
            namespace = name.rpartition(".")[0]
        for key in ("type", "fields", "items", "values"):
            yield from _used_names(schema.get(key), namespace)
