"""Maps the ids of one origin to the ids of the target server.

The *copy* of `Patient/5` has a UUID derived from the origin and `Patient/5`, so it collides with nothing.
If a condition of the sender finds that patient on the target, an *alias* leads to the target's patient
instead. A *placeholder* is an empty copy, which on request lets a result be stored before its patient.

All three are resources on the target. So tasks share them, and a restart loses nothing.
"""

import logging
from http import HTTPStatus
from typing import Final

from ottla.connect.connectors.fhir.references import references_in
from ottla.connect.connectors.fhir.referrers import move_referrers
from ottla.connect.connectors.fhir.resources import (
    Resource,
    child,
    derived_id,
    is_reference,
    objects,
)
from ottla.connect.connectors.fhir.server import GONE
from ottla.connect.connectors.fhir.target import FhirServer, if_unchanged

_ABSENT: Final = "http://hl7.org/fhir/StructureDefinition/data-absent-reason"
_AWAITED: Final = {"url": _ABSENT, "valueCode": "temp-unknown"}
_DELETED: Final = {"url": _ABSENT, "valueCode": "not-applicable"}
_ONLY_IF_NEW: Final = {"If-None-Match": "*", "If-Match": 'W/"0"'}
"""HAPI ignores the first header. The second fails for any existing resource, because none has version 0."""
_CONFLICTS: Final = (409, 412)
_ALIAS: Final = "urn:ottla:alias"
_SUFFIX_LENGTH: Final = 8
_log = logging.getLogger("ottla.connect")


class IdMap:
    """The copies, aliases and placeholders of one origin. A `reference` has an id of the origin."""

    def __init__(self, target: FhirServer, origin: str, *, keeps_ids: bool) -> None:
        self._target = target
        self.origin = origin
        self.keeps_ids = keeps_ids
        """Whether the origin is the target itself."""
        self._suffix = derived_id(origin)[-_SUFFIX_LENGTH:]
        """Ends the id of each copy, so that the origin recognizes a match that is its own copy."""

    def copy_of(self, reference: str) -> str:
        if self.keeps_ids:
            return reference
        prefix = derived_id(f"{self.origin}/{reference}")[:-_SUFFIX_LENGTH]
        return f"{reference.partition('/')[0]}/{prefix}{self._suffix}"

    async def locate(self, reference: str) -> tuple[str | None, bool]:
        """Return the target's reference (None if it has not arrived), and whether a placeholder exists."""
        copy = await self._target.read(self.copy_of(reference))
        if copy is not None and not _is_placeholder(copy):
            return self.copy_of(reference), False
        alias = await self._target.read(self._alias_of(reference))
        match = child(alias, "identifier").get("value")
        return match if is_reference(match) else None, copy is not None

    async def add_alias(self, reference: str, match: str) -> None:
        # An identifier, because a reference would keep the owner of the match from deleting it.
        basic = _resource(
            self._alias_of(reference),
            code={
                "coding": [{"system": _ALIAS, "code": self._origin_code()}],
                "text": f"Alias of {self.origin}/{reference}",
            },
            identifier=[{"system": _ALIAS, "value": match}],
        )
        await self._target.call("PUT", self._alias_of(reference), basic)

    async def add_placeholder(self, reference: str) -> None:
        """Create a placeholder, unless another task has just written the copy."""
        copy = self.copy_of(reference)
        placeholder = _resource(copy, extension=[_AWAITED])
        response = await self._target.call(
            "PUT", copy, placeholder, headers=_ONLY_IF_NEW, tolerated=_CONFLICTS
        )
        if response.status in _CONFLICTS and await self._target.read(copy) is None:
            # The deletion of the copy has overtaken this referrer.
            history = await self._target.call("GET", f"{copy}/_history?_count=1")
            latest = child(history.resource, "entry")
            if child(latest, "request").get("method") == "DELETE":
                unchanged = {"If-Match": str(child(latest, "response").get("etag"))}
                emptied = _resource(copy, extension=[_DELETED])
                await self._target.call("PUT", copy, emptied, headers=unchanged)

    async def replace_placeholder(self, reference: str) -> None:
        """If a resource has an alias and a placeholder, move the placeholder's referrers and delete it."""
        match, has_placeholder = await self.locate(reference)
        if match is None or not has_placeholder:
            return
        copy = self.copy_of(reference)
        await move_referrers(self._target, copy, match)
        await self._target.call("DELETE", copy, tolerated=GONE)

    async def copy_to_delete(self, reference: str) -> str:
        """Return the copy that a deletion by id means.

        The webhook answers each conditional request with a new id, so a sender can have several ids for
        one copy. All but the first are aliases.
        """
        location, _ = (None, False) if self.keeps_ids else await self.locate(reference)
        return location if location and location.endswith(self._suffix) else self.copy_of(reference)

    async def may_delete(self, copy: str) -> bool:
        """Return False, with a warning, if a condition of another origin has matched the copy."""
        aliases = f"Basic?identifier={_ALIAS}%7C{copy}&code:not={self._origin_code()}&_count=1"
        if self.keeps_ids or not await self._target.search(aliases):
            return True
        _log.warning("%s is not deleted, because it is also the match of another record.", copy)
        return False

    async def delete(self, reference: str, *, may_empty: bool) -> bool:
        """Delete a copy or an alias. A match that the origin does not own stays.

        The deletion of a patient can overtake the deletions of the patient's results. With `may_empty`, the
        copy then becomes a placeholder, which is deleted with its last referrer. Otherwise returns False.
        """
        copy = await self.copy_to_delete(reference)
        if (resource := await self._target.read(copy)) is None:
            await self._target.call("DELETE", self._alias_of(reference), tolerated=GONE)
            return True
        if not await self.may_delete(copy):
            return True
        response = await self._target.call("DELETE", copy, tolerated=(*GONE, HTTPStatus.CONFLICT))
        if not may_empty:
            return response.status != HTTPStatus.CONFLICT
        if response.status == HTTPStatus.CONFLICT:
            await self._target.call("PUT", copy, _resource(copy, extension=[_DELETED]))
        # Includes the copy, because another task may just have deleted its last referrer.
        for candidate in filter(is_reference, [*references_in(resource), copy]):
            found = await self._target.read(candidate)
            if found and _is_placeholder(found) and _DELETED in found["extension"]:
                await self._target.call(
                    "DELETE", candidate, headers=if_unchanged(found), tolerated=(*GONE, *_CONFLICTS)
                )
        return True

    def _origin_code(self) -> str:
        return f"condition-{derived_id(self.origin)}"

    def _alias_of(self, reference: str) -> str:
        return f"Basic/{derived_id(f'alias:{self.origin}/{reference}')}"


def _resource(reference: str, **fields: object) -> Resource:
    type_, _, id_ = reference.partition("/")
    return {"resourceType": type_, "id": id_, **fields}


def _is_placeholder(resource: Resource) -> bool:
    is_empty = resource.keys() <= {"resourceType", "id", "meta", "text", "extension"}
    return is_empty and objects(resource, "extension") in ([_AWAITED], [_DELETED])
