"""Loads the schemas that a registered schema refers to."""

from collections.abc import Callable
from typing import Final

from ottla.client.schemas.rest_client import Found
from ottla.client.schemas.schema import Schema
from ottla.client.serde import RegistryError
from ottla.schemas.schema import Reference

_REFERENCES_MAX: Final = 500


def with_references(root: Found, find_version: Callable[[str, int], Found]) -> Schema:
    """Return a schema with all its references. Raises RegistryError."""
    loaded: dict[Reference, Schema | None] = {}  # None while a reference is being loaded

    def complete(found: Found) -> Schema:
        references = []
        for each in found.references or ():
            if each not in loaded and len(loaded) < _REFERENCES_MAX:
                loaded[each] = None
                loaded[each] = complete(find_version(each.subject, each.version))
            if (schema := loaded.get(each)) is None:
                raise RegistryError(f"The references of {each.subject} form a cycle, or are too many.")
            references.append((each.name, schema))
        return Schema(found.kind or "AVRO", found.text, tuple(references))

    return complete(root)
