"""Avro schemas that refer to types defined in other schemas."""

import json
from collections.abc import Iterator, Sequence
from typing import Any

from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.schemas.avro.parse import full_name
from ottla.schemas.avro.write import write


def with_references(text: str, references: Sequence[str]) -> ResolvedSchema:
    """Resolve a schema, keeping only the `references` that it actually uses. Raises ValueError."""
    definitions = [(json.loads(reference), reference) for reference in references]
    unused = {full_name(tree["name"], tree.get("namespace") or ""): text for tree, text in definitions}
    done: dict[str, ResolvedSchema] = {}

    def build(text: str) -> ResolvedSchema:
        names = dict.fromkeys(_used_names(json.loads(text), ""))
        for name in names:
            if name in unused:
                done[name] = build(unused.pop(name))
        return ResolvedSchema("AVRO", text, tuple((name, done[name]) for name in names if name in done))

    return build(text)


def inline_references(schema: ResolvedSchema) -> Any:
    """Return a schema's JSON with all referenced types inlined. Raises ValueError."""
    return json.loads(write(parsed(schema).model, (), is_sorted=False) if schema.references else schema.text)


def _used_names(schema: Any, namespace: str) -> Iterator[str]:
    if isinstance(schema, str):
        yield from (full_name(schema, namespace), schema)
    elif isinstance(schema, list):
        for branch in schema:
            yield from _used_names(branch, namespace)
    elif isinstance(schema, dict):
        if "fields" in schema:
            name = full_name(schema.get("name", ""), schema.get("namespace", namespace) or "")
            namespace = name.rpartition(".")[0]
        for key in ("type", "fields", "items", "values"):
            yield from _used_names(schema.get(key), namespace)
