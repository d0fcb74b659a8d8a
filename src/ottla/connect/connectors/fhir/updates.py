"""Turns a resource into a request that has the same effect when it is repeated."""

from collections.abc import Sequence
from typing import Any, NamedTuple
from urllib.parse import quote
from uuid import NAMESPACE_URL, uuid5

from ottla.connect.connectors.fhir.resources import (
    Resource,
    checked,
    child,
    objects,
    reference_to,
    without_id,
)

_SPECIAL = str.maketrans({each: f"\\{each}" for each in "\\|,$"})
"""In a search, a comma means `or`, and could match another patient."""


class Update(NamedTuple):
    """A request that writes a resource."""

    method: str
    url: str
    """Relative to the base of the server."""
    resource: Resource


def plan(resource: Resource, systems: Sequence[str], origin: str) -> Update:
    """Raises DataError.

    Args:
        systems: Those whose identifiers are unique, the preferred one first.
        origin: Identifies the record. It gives an id to a resource with no id and no such identifier.
    """
    if resource["resourceType"] == "Bundle" and resource.get("type") in ("transaction", "batch"):
        entries = enumerate(objects(resource, "entry"))
        changed = [_entry(each, systems, f"{origin}/{index}") for index, each in entries]
        return Update("POST", "", {**resource, "entry": changed} if changed else resource)
    return _put(resource, systems, origin)


def _put(resource: Resource, systems: Sequence[str], origin: str) -> Update:
    for system in systems:
        for identifier in objects(resource, "identifier"):
            value = identifier.get("value")
            if identifier.get("system") == system and isinstance(value, str) and value.strip():
                token = f"{system.translate(_SPECIAL)}|{value.translate(_SPECIAL)}"
                url = f"{resource['resourceType']}?identifier={quote(token, safe='', errors='replace')}"
                return Update("PUT", url, without_id(resource))
    if "id" not in resource:
        resource = {**resource, "id": str(uuid5(NAMESPACE_URL, origin))}
    return Update("PUT", str(reference_to(resource)), resource)


def _entry(entry: dict[str, Any], systems: Sequence[str], origin: str) -> dict[str, Any]:
    """Replace a plain create, which would make a second resource each time."""
    request = child(entry, "request")
    if request.get("method") != "POST" or request.get("ifNoneExist") or "resource" not in entry:
        return entry
    resource = checked(without_id(child(entry, "resource")))
    if request.get("url") != resource["resourceType"]:  # an operation
        return entry
    update = _put(resource, systems, origin)
    return {**entry, "resource": update.resource, "request": {"method": "PUT", "url": update.url}}
