"""The server that a sink writes to. Turns its responses into results or errors."""

from collections.abc import Container, Mapping
from http import HTTPStatus
from typing import Final

from ottla.connect.api.errors import ConnectError, DataError, RefusedByReceiver, Retry
from ottla.connect.connectors.fhir.cursor import next_link
from ottla.connect.connectors.fhir.resources import Resource, checked, child, objects, reference_to
from ottla.connect.connectors.fhir.server import GONE, FhirResponse, Server

_INVALID_URL_STATUSES: Final = (404, 405, 410)
_INVALID_FORMAT_STATUSES: Final = (406, 415)


class FhirServer:
    """Reads and writes resources. Methods raise DataError, Retry and ConnectError."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._is_checked = False

    async def call(
        self,
        method: str,
        url: str,
        resource: Resource | None = None,
        *,
        headers: Mapping[str, str] | None = None,
        tolerated: Container[int] = (),
    ) -> FhirResponse:
        """Send a request. Raises RefusedByReceiver for an error status that is not in `tolerated`."""
        response = await self._server.call(method, url, resource, preconditions=headers)
        if response.status in _INVALID_FORMAT_STATUSES:
            raise ConnectError(
                f"{response.describe()} It does not take FHIR as JSON. Check fhir.url and headers."
            )
        is_tolerated = response.status in tolerated
        is_from_fhir_server = "resourceType" in response.resource and (self._is_checked or is_tolerated)
        if response.status in _INVALID_URL_STATUSES and not is_from_fhir_server:
            await self._check_server()
        if response.status >= HTTPStatus.BAD_REQUEST and not is_tolerated:
            raise RefusedByReceiver(response.describe(), code=str(response.status), response=response.body)
        return response

    async def read(self, reference: str) -> Resource | None:
        """Return a resource, or None if the server does not have it."""
        response = await self.call("GET", reference, tolerated=GONE)
        return None if response.status in GONE else response.resource

    async def search(self, url: str) -> list[Resource]:
        """Return the resources on the first page of a search."""
        return _resources_on((await self.call("GET", url)).resource)

    async def all_matches(self, condition: str) -> set[str]:
        """Return the references to the resources that meet a condition, from all pages."""
        matches: set[str] = set()
        url: str | None = condition
        while url:
            page = (await self.call("GET", url)).resource
            found = {str(reference_to(resource)) for resource in _resources_on(page)}
            url = next_link(page, url) if found - matches else None  # A last page may link to itself
            matches |= found
        return matches

    async def match(self, condition: str) -> str | None:
        """Return the reference to the one resource that meets a condition, or None."""
        matches = await self.search(condition)
        if len(matches) > 1:
            raise DataError("Several resources of the server match the condition. Merge them.")
        return reference_to(matches[0]) if matches else None

    async def _check_server(self) -> None:
        """Check that `fhir.url` is a running FHIR R4 server. Otherwise all records would seem invalid.

        Called only after a rejected request, because the check can be very slow.
        """
        response = await self._server.call("GET", "metadata")
        if response.resource.get("resourceType") != "CapabilityStatement":
            raise Retry(f"{response.describe()} It has no CapabilityStatement. Check fhir.url.")
        if not str(response.resource.get("fhirVersion")).startswith("4."):
            raise ConnectError("The server at fhir.url does not have FHIR R4.")
        self._is_checked = True


def _resources_on(page: Resource) -> list[Resource]:
    found = [checked(child(entry, "resource")) for entry in objects(page, "entry")]
    return [resource for resource in found if resource["resourceType"] != "OperationOutcome"]


def if_unchanged(resource: Resource) -> dict[str, str]:
    """Return the header that makes a request fail if the resource has changed since it was read."""
    version = child(resource, "meta").get("versionId")
    return {"If-Match": f'W/"{version}"'} if version else {}
