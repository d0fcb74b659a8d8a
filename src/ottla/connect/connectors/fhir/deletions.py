"""Finds deleted resources in the server's `_history`, because searches don't return them."""

from contextlib import suppress
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import quote

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.fhir.cursor import next_link, parse_instant
from ottla.connect.connectors.fhir.resources import child, is_reference, objects, without_version
from ottla.connect.connectors.fhir.server import GONE, Server

_NOT_OFFERED: Final = (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_IMPLEMENTED)


class Deletions:
    """Reads one resource type's history in passes, looking for deletions.

    The history is sorted newest first, so `since` can only advance once a pass is complete.
    """

    def __init__(self, server: Server, resource_type: str, *, page_size: int, since: str) -> None:
        self._server = server
        self._type = resource_type
        self._page_size = page_size
        self.since = since
        """Every deletion before this time has been returned. Empty until the first search."""
        self._until = since
        self.next_page: str | None = None
        """The next URL to fetch in the current pass, or None between passes."""

    def extend_horizon(self, horizon_s: float) -> None:
        """Extend the next pass up to a search's horizon. Deletions before the first search are ignored."""
        self._until = datetime.fromtimestamp(max(horizon_s, 0), UTC).isoformat(timespec="seconds")
        self.since = self.since or self._until

    def start_pass(self) -> None:
        if parse_instant(self.since) < parse_instant(self._until):
            self.next_page = self._first_page()

    async def read(self) -> list[str]:
        """Fetch the next page of the history, and return references to the deleted resources on it.

        Raises Retry or ConnectError if a request fails.
        """
        url = self.next_page
        assert url is not None, "a pass is under way"

        self.next_page = None  # A failing history request must not block the searches
        response = await self._server.get(url, expected=_NOT_OFFERED)

        if response.resource.get("type") != "history":
            if url != self._first_page():
                raise Retry(
                    f"{response.describe()} The next page is unavailable, so the history will be read again."
                )
            raise ConnectError(
                f"{response.describe()} Deletions can't be read without {self._type}/_history. Allow access "
                "to it, or set read.deletions=false."
            )

        candidates = dict.fromkeys(map(self._deleted_by, reversed(objects(response.resource, "entry"))))
        # Check that each resource is still gone, since it may have been recreated after its deletion.
        deleted = [
            reference
            for reference in candidates
            if reference and (await self._server.get(reference)).status in GONE
        ]

        link = next_link(response.resource, f"{self._type}/_history")
        if link in (None, url):
            self.since = self._until
        else:
            self.next_page = link
        return deleted

    def _first_page(self) -> str:
        return f"{self._type}/_history?_since={quote(self.since)}&_count={self._page_size}"

    def _deleted_by(self, entry: dict[str, Any]) -> str | None:
        """Return the resource that an entry deletes, unless the entry belongs to the next pass."""
        with suppress(ValueError):  # The timestamp is optional
            if parse_instant(child(entry, "response").get("lastModified")) >= parse_instant(self._until):
                return None
        request = child(entry, "request")
        reference = "/".join(without_version(str(request.get("url"))).split("/")[-2:])
        return reference if request.get("method") == "DELETE" and is_reference(reference) else None
