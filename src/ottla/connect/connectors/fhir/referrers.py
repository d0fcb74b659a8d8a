"""Finds the resources that refer to a placeholder.

A server indexes only the references for which it has a search parameter, so a search misses the others,
such as those in extensions. For each of those, the sink stores a *backlink*: a `Basic` resource that names
the placeholder and its referrer.
"""

from collections.abc import Container
from contextlib import suppress
from typing import Final

from ottla.connect.api.errors import RefusedByReceiver
from ottla.connect.connectors.fhir.references import references_in, replace_references
from ottla.connect.connectors.fhir.resources import Resource, child, derived_id, is_reference, reference_to
from ottla.connect.connectors.fhir.server import GONE
from ottla.connect.connectors.fhir.target import FhirServer, if_unchanged

_BACKLINK: Final = "urn:ottla:backlink"


async def add_backlinks(target: FhirServer, resource: Resource, placeholders: Container[str]) -> None:
    """Store a backlink for each reference from a stored resource to a placeholder, unless it is indexed."""
    unindexed = {reference for reference in references_in(resource) if reference in placeholders}
    if not unindexed:
        return
    referrer = str(reference_to(resource))
    with suppress(
        RefusedByReceiver
    ):  # A type that can't be searched, such as Binary, has no indexed references
        included = await target.search(f"{_search_for(referrer)}&_include=*")
        unindexed.difference_update(map(reference_to, included))
    for placeholder in unindexed:
        # No references, because they would prevent the deletion of both resources.
        backlink = {
            "resourceType": "Basic",
            "id": derived_id(f"backlink:{placeholder}/{referrer}"),
            "identifier": [{"system": _BACKLINK, "value": placeholder}],
            "code": {"text": referrer},
        }
        await target.call("PUT", str(reference_to(backlink)), backlink)


async def delete_backlinks(target: FhirServer, placeholder: str) -> None:
    while backlinks := await _backlinks(target, placeholder):
        for backlink in backlinks:
            await target.call("DELETE", str(reference_to(backlink)), tolerated=GONE)


async def move_referrers(target: FhirServer, placeholder: str, match: str) -> None:
    """Change all references to a placeholder, so that they lead to its match."""

    async def move(referrer: Resource) -> None:
        moved = replace_references(referrer, lambda old: match if old == placeholder else old)
        if moved != referrer:
            await target.call("PUT", str(reference_to(moved)), moved, headers=if_unchanged(moved))

    search = f"{_search_for(placeholder)}&_revinclude=*"
    while indexed := [found for found in await target.search(search) if placeholder in references_in(found)]:
        for referrer in indexed:
            await move(referrer)
    while backlinks := await _backlinks(target, placeholder):
        for backlink in backlinks:
            reference = str(child(backlink, "code").get("text"))
            if is_reference(reference) and (stored := await target.read(reference)):
                await move(stored)
            await target.call("DELETE", str(reference_to(backlink)), tolerated=GONE)


async def _backlinks(target: FhirServer, placeholder: str) -> list[Resource]:
    """Return one page of backlinks. Check each result, because a server may ignore a search parameter."""
    found = await target.search(f"Basic?identifier={_BACKLINK}%7C{placeholder}")
    identifier = {"system": _BACKLINK, "value": placeholder}
    return [basic for basic in found if child(basic, "identifier") == identifier]


def _search_for(reference: str) -> str:
    return reference.replace("/", "?_id=")
