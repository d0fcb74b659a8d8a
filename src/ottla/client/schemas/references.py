"""Loads the schemas that a registered schema refers to."""

from collections.abc import Callable
from typing import Final

from ottla.client.schemas.rest_client import SchemaResponse
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.serde import RegistryError
from ottla.schemas.schema import Reference

_REFERENCES_MAX: Final = 500


def with_references(
    root: SchemaResponse, find_version: Callable[[str, int], SchemaResponse]
) -> ResolvedSchema:
    """Resolve a schema by loading all of its references, recursively. Raises RegistryError."""
    loaded: dict[Reference, ResolvedSchema | None] = {}  # None while a reference is being loaded

    def complete(response: SchemaResponse) -> ResolvedSchema:
        references = []
        for reference in response.references or ():
            if reference not in loaded and len(loaded) < _REFERENCES_MAX:
                loaded[reference] = None
                loaded[reference] = complete(find_version(reference.subject, reference.version))
            if (schema := loaded.get(reference)) is None:
                raise RegistryError(
                    f"The references of {reference.subject} form a cycle, or there are too many of them."
                )
            references.append((reference.name, schema))
        return ResolvedSchema(response.kind or "AVRO", response.text, tuple(references))

    return complete(root)
