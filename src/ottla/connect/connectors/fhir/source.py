"""`FhirSource`, a connector that polls a FHIR server."""

import asyncio
import json
from collections import deque
from collections.abc import Mapping, Sequence
from typing import Final
from urllib.parse import parse_qsl

from ottla import __version__
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.connector import SelfReconnecting, Source
from ottla.connect.api.errors import ConnectError, DataError, Retry
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.connectors.fhir.cursor import Cursor, ResourceChange, parse_instant
from ottla.connect.connectors.fhir.deletions import Deletions
from ottla.connect.connectors.fhir.interactions import SPLIT_KEYS, to_record
from ottla.connect.connectors.fhir.resources import TYPE, Resource, checked, reference_to
from ottla.connect.connectors.fhir.server import Server, ServerConfig
from ottla.connect.connectors.http.bodies import as_json
from ottla.connect.connectors.http.forwarding import ForwardedRequest
from ottla.connect.connectors.tls_config import JAVA_TLS_KEYS

_OWN_PARAMETERS: Final = ("_sort", "_count", "_offset", "_lastUpdated", "_include", "_revinclude", "_format")


def _check_types(types: list[str]) -> None:
    if not types or len(set(types)) < len(types) or not all(map(TYPE.fullmatch, types)):
        raise ValueError("List each type once, such as Patient,Observation")


def _check_query(query: str) -> None:
    if any(name.partition(":")[0] in _OWN_PARAMETERS for name, _ in parse_qsl(query)):
        raise ValueError(f"It can't contain {', '.join(_OWN_PARAMETERS)}")


class FhirSource(Source, SelfReconnecting, ServerConfig):
    """Reads all resources from a FHIR R4 server, and then follows their changes and deletions."""

    class_name = "ottla.connect.FhirSource"
    plugin_version = __version__
    ignored_keys = JAVA_TLS_KEYS
    refused_keys = SPLIT_KEYS

    topic: str = setting(check=check_not_empty, importance="HIGH")
    """The topic to write resources to. `${type}` is replaced by the resource type, as in `fhir.${type}`."""
    resource_types: list[str] = setting(check=_check_types, importance="HIGH")
    """The types to read, such as `Patient,Observation`. The types are divided among the tasks."""
    search_query: str = setting(default="", check=_check_query)
    """Extra parameters to add to each search, such as `status=final&category=laboratory`."""
    since: str | None = setting(default=None, check=parse_instant)
    """Read only changes made since this time, such as `2026-01-31T00:00:00Z`. Ignored once an offset is
    stored."""
    page_size: int = setting(default=100, at_least=1, type="INT")
    """How many resources to request per page."""
    search_interval_ms: int = setting(default=5_000, at_least=0, key="poll.interval.ms")
    """How long to wait after a search has returned its last result before searching again."""
    timestamp_delay_interval_ms: int = setting(default=60_000, at_least=0)
    """How old a change must be before it is read. This must exceed the server's longest transaction."""
    read_deletions: bool = True
    """Whether to read deletions from each resource type's history."""

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        count = min(tasks_max, len(self.resource_types))
        return [{"resource.types": ",".join(self.resource_types[task::count])} for task in range(count)]

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        try:
            parse_instant(offset.get("last_updated"))
            parse_instant(offset.get("deletions_since", offset["last_updated"]))
        except ValueError as error:
            raise ConnectError(
                f"An offset needs the field last_updated, and may have deletions_since. {error}."
            ) from None
        if not isinstance(offset.get("seen", ""), str):
            raise ConnectError("An offset's seen field must be a string. You can omit it.")

    async def open(self) -> None:
        query = "&".join(filter(None, [self.search_query.strip("?&"), f"_count={self.page_size}"]))
        start = {"last_updated": self.since or ""}
        self._server = Server(self, self.task.count)

        self._deletions: dict[Cursor, Deletions] = {}
        for resource_type in self.resource_types:
            offset = self.task.offset({"type": resource_type}) or start
            since = offset.get("deletions_since", offset["last_updated"])
            cursor = Cursor(resource_type, query, offset)
            self._deletions[cursor] = Deletions(
                self._server, resource_type, page_size=self.page_size, since=since
            )

        self._cursors = deque(self._deletions)
        self._due_s = dict.fromkeys(self._cursors, 0.0)

    async def poll(self) -> list[SourceRecord]:
        for _ in range(len(self._cursors)):
            cursor = self._cursors[0]
            self._cursors.rotate(-1)  # Rotate first, so that a failing type does not starve the others
            if self._deletions[cursor].next_page:
                if records := await self._read_tombstones(cursor):
                    return records
            elif _now_s() >= self._due_s[cursor] and (changes := await self._search(cursor)):
                return [record for change in changes for record in self._to_records(cursor, change)]
        return []

    async def close(self) -> None:
        await self._server.aclose()

    async def _search(self, cursor: Cursor) -> list[ResourceChange]:
        started_s = _now_s()
        response = await self._server.get(cursor.url)
        if response.resource.get("resourceType") != "Bundle":
            if cursor.next_page is not None:
                cursor.restart()
                raise Retry(
                    f"{response.describe()} The next page is unavailable, so the search will restart."
                )
            raise ConnectError(
                f"{response.describe()} The response is not a search result for {cursor.resource_type}. "
                "Check fhir.url, resource.types and search.query."
            )

        searched_s = response.time_s - (_now_s() - started_s)
        horizon_s = searched_s - self.timestamp_delay_interval_ms / 1000
        changes = cursor.read(response.resource, horizon_s)
        self._deletions[cursor].extend_horizon(horizon_s)

        if not cursor.has_more:
            self._due_s[cursor] = _now_s() + self.search_interval_ms / 1000
            # An empty `last_updated` means that no resource has been read yet.
            if self.read_deletions and cursor.offset["last_updated"]:
                self._deletions[cursor].start_pass()
        return changes

    async def _read_tombstones(self, cursor: Cursor) -> list[SourceRecord]:
        """Read the history until a page contains deletions, or until it ends."""
        deletions = self._deletions[cursor]
        records: list[SourceRecord] = []
        while deletions.next_page and not records:
            records = [
                to_record(self._topic_of(cursor), reference, ForwardedRequest("DELETE", reference))
                for reference in await deletions.read()
            ]
        return self._with_offset(records, cursor, cursor.offset)

    def _to_records(self, cursor: Cursor, change: ResourceChange) -> list[SourceRecord]:
        topic = self._topic_of(cursor)
        try:
            if (reference := reference_to(checked(change.resource))) is None:
                raise DataError("The resource has no id.")
            record = to_record(topic, reference, ForwardedRequest("PUT", reference), change.resource)
        except DataError as error:
            record = SourceRecord(topic=topic, value=_dead_letter_json(change.resource), rejection=str(error))
        return self._with_offset([record], cursor, change.offset)

    def _topic_of(self, cursor: Cursor) -> str:
        return self.topic.replace("${type}", cursor.resource_type)

    def _with_offset(
        self, records: list[SourceRecord], cursor: Cursor, offset: Position
    ) -> list[SourceRecord]:
        """Attach the offset to the last record only, so that a restart can't skip any of the records."""
        partition = {"type": cursor.resource_type}
        offset = {**offset, "deletions_since": self._deletions[cursor].since}
        return [
            record.replace(
                source_partition=partition, source_offset=offset if record is records[-1] else None
            )
            for record in records
        ]


def _dead_letter_json(resource: Resource) -> bytes:
    """Encode a resource as JSON for a dead letter, even if it contains invalid Unicode."""
    try:
        return as_json(resource)
    except DataError:
        return json.dumps(resource, default=str).encode()


def _now_s() -> float:
    return asyncio.get_running_loop().time()
