"""Tracks changes to one resource type by `_lastUpdated`, without doing any I/O.

When a resource changes, it moves to the end of the search results and shifts the later pages. To avoid
missing anything, each page is fetched with a new search that starts at the last timestamp read. If the
resources that share one timestamp don't fit on a page, the cursor follows the `next` links instead. The
cursor repeats that pass until two passes return the same resources, which proves that no page has shifted.
"""

from datetime import UTC, datetime
from itertools import islice
from typing import Final, NamedTuple
from urllib.parse import quote, urljoin, urlsplit

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position
from ottla.connect.connectors.fhir.resources import Resource, objects
from ottla.schemas.iso_times import parse_iso_timestamp

_STORED_MAX: Final = 20
"""The maximum number of resources that an offset lists for the latest timestamp.

Any further resources with that timestamp are read again after a restart.
"""
_BEGINNING: Final = datetime.min.replace(tzinfo=UTC)


class ResourceChange(NamedTuple):
    """One version of a resource, together with the offset that follows it."""

    resource: Resource
    offset: Position


def parse_instant(text: object) -> datetime:
    """Parse a timestamp, raising ValueError if it is malformed or lacks a time zone."""
    try:
        instant = parse_iso_timestamp(str(text))
    except ValueError:
        instant = None
    if instant is None or instant.tzinfo is None:
        raise ValueError("Specify a time with a time zone, such as 2026-01-31T00:00:00Z")
    return instant


def _version_key(resource: Resource) -> str:
    return f"{resource.get('id')}/{resource['meta'].get('versionId', '')}"


class Cursor:
    """The read position for one resource type."""

    def __init__(self, resource_type: str, query: str, offset: Position) -> None:
        self.resource_type = resource_type
        self._query = query
        self._text: str = offset.get("last_updated", "")
        """The last timestamp, kept in the server's own notation because its precision affects a search."""
        self._time = parse_instant(self._text) if self._text else _BEGINNING
        self._seen = dict.fromkeys(offset.get("seen", "").split())
        """The ids and versions of the resources already read at the latest timestamp."""
        self._is_time_complete = False
        self._last_pass: set[str] = set()
        self.restart()

    def restart(self) -> None:
        """Start a new search, for example because the previous search's pages have expired."""
        self.next_page: str | None = None
        self.has_more, self._pass, self._horizon_s = True, set[str](), 0.0

    @property
    def url(self) -> str:
        prefix = "gt" if self._is_time_complete else "ge"
        since = f"&_lastUpdated={prefix}{quote(self._text)}" if self._text else ""
        return self.next_page or f"{self.resource_type}?{self._query}&_sort=_lastUpdated{since}"

    @property
    def offset(self) -> Position:
        return {"last_updated": self._text, "seen": " ".join(islice(self._seen, _STORED_MAX))}

    def read(self, page: Resource, horizon_s: float) -> list[ResourceChange]:
        """Process the response to `url`, and return the resources that haven't been seen yet.

        Args:
            horizon_s: Resources updated after this time are held back, because a transaction with an earlier
                timestamp may still be open.

        Raises:
            ConnectError: If the results are unsorted or lack `meta.lastUpdated`.
        """
        is_following = self.next_page is not None
        start = self._time
        changes = list[ResourceChange]()
        pass_size = len(self._pass)
        self._horizon_s = self._horizon_s if is_following else horizon_s
        horizon = datetime.fromtimestamp(max(self._horizon_s, 0), UTC)

        for time, resource in self._timestamped_resources(page):
            is_too_recent = time > horizon
            if self._time == start <= time and not is_too_recent:
                # The pass includes the first newer resource, since a page shift could skip that resource too.
                self._pass.add(_version_key(resource))
            if time > start and is_following and self._pass != self._last_pass:
                self._repeat_pass()
                return changes
            if is_too_recent:
                self._finish()
                return changes
            if change := self._advance(time, resource):
                changes.append(change)

        link = self._next_link(page, has_news=len(self._pass) > pass_size)
        if link is not None and self._time == start:
            self.next_page = link
            self.has_more = True
        elif is_following and self._pass != self._last_pass:
            self._repeat_pass()
        elif link is not None:
            self.restart()
        else:
            self._finish()
        return changes

    def _repeat_pass(self) -> None:
        self._last_pass = self._pass
        self.restart()

    def _finish(self) -> None:
        # In a search, a timestamp without a fraction covers the whole second, so `gt` would skip the rest of
        # that second. Only use `gt` once the whole second is behind the horizon.
        self._is_time_complete = self._time.timestamp() + 1 <= self._horizon_s
        self.restart()
        self.has_more = False

    def _advance(self, time: datetime, resource: Resource) -> ResourceChange | None:
        name = _version_key(resource)
        if time > self._time:
            self._time = time
            self._text = resource["meta"]["lastUpdated"]
            self._seen = {}
            self._is_time_complete = False
        elif time < self._time or name in self._seen:
            return None
        self._seen[name] = None
        return ResourceChange(resource, self.offset)

    def _timestamped_resources(self, page: Resource) -> list[tuple[datetime, Resource]]:
        resources = [entry.get("resource") for entry in objects(page, "entry")]
        wanted = [
            resource
            for resource in resources
            if isinstance(resource, dict) and resource.get("resourceType") == self.resource_type
        ]

        try:
            times = [parse_instant(resource["meta"]["lastUpdated"]) for resource in wanted]
        except (ValueError, LookupError, TypeError):
            raise ConnectError(
                f"The server returned a {self.resource_type} without meta.lastUpdated."
            ) from None

        if times != sorted(times):
            raise ConnectError("The server ignores _sort=_lastUpdated, so the source would miss resources.")
        return list(zip(times, wanted, strict=True))

    def _next_link(self, page: Resource, *, has_news: bool) -> str | None:
        """Return the link to the next page, if any. On some servers the last page links to itself."""
        link = next_link(page, self.resource_type)
        return None if link == self.next_page and not has_news else link


def next_link(page: Resource, path: str) -> str | None:
    """Return the `next` link of the page fetched from `path`, with the host removed.

    The host is often wrong behind a proxy, and we must never send the credentials to another host.
    """
    for link in objects(page, "link"):
        if link.get("relation") == "next":
            url = urlsplit(urljoin(path, str(link.get("url"))))
            return f"{url.path}?{url.query}" if url.query else url.path
    return None
