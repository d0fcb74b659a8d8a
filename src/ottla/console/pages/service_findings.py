"""Finds the problems with Kafka Connect and the schema registry that the Overview reports."""

import asyncio
from collections.abc import Iterator, Sequence
from http import HTTPStatus
from typing import Final, NamedTuple

from ottla.client.core.dead_letter import SINK_GROUP_PREFIX, reader_name
from ottla.console.pages.connectors import all_connectors
from ottla.console.request import ConsoleRequest
from ottla.console.watching.connectors import Connector
from ottla.console.watching.snapshot import Snapshot
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.text import Text
from ottla.web.errors import HttpError

_TIMEOUT_S: Final = 3
# The console gets these addresses by default, whether or not the user ever runs such a service.
_PRESUMED_CONNECT: Final = ["http://localhost:8083"]
_PRESUMED_REGISTRY: Final = ["http://localhost:8081"]
_SCHEMAS_TOPIC: Final = "_schemas"


class ConnectCheck(NamedTuple):
    """The problems with Kafka Connect, or else what the Overview lists as not checked."""

    findings: Sequence[Finding] = ()
    unchecked: Sequence[Text] = ()


_NOT_PERMITTED: Final = ConnectCheck(unchecked=[Text("the connectors")])


async def check_connect(request: ConsoleRequest, snapshot: Snapshot) -> ConnectCheck:
    """Report failed and stalled connectors, or that Connect is down."""
    connect = request.watcher.services.connect
    if not connect.urls:
        return ConnectCheck()
    if request.has_limited_view:
        return _NOT_PERMITTED

    try:
        async with asyncio.timeout(_TIMEOUT_S):
            return ConnectCheck(list(_connector_findings(request, await all_connectors(request))))
    except TimeoutError:
        problem = Text("Kafka Connect did not report its connectors in time.")
        return ConnectCheck([Finding(Severity.UNKNOWN, problem)])
    except HttpError as error:
        if error.status == HTTPStatus.FORBIDDEN:
            return _NOT_PERMITTED
        if not is_connect_in_use(request, snapshot):
            reason = Text("the connectors, because no worker responds at {url}", url=connect.urls[0])
            return ConnectCheck(unchecked=[reason])
        problem = Text("Kafka Connect is unavailable, so its connectors may not be running.")
        return ConnectCheck([Finding(Severity.WARNING, problem, Suggestion(error.args[0]))])


def is_connect_in_use(request: ConsoleRequest, snapshot: Snapshot) -> bool:
    """Return whether a missing response means that Connect is down, rather than that nobody runs it."""
    connect = request.watcher.services.connect
    return bool(connect.urls) and (
        connect.urls != _PRESUMED_CONNECT
        or connect.has_responded
        or any(name.startswith(SINK_GROUP_PREFIX) for name in (*snapshot.groups, *snapshot.topics))
    )


async def registry_findings(request: ConsoleRequest, snapshot: Snapshot) -> list[Finding]:
    """Report that the schema registry is down."""
    registry = request.watcher.services.schemas
    # Nothing depends on a registry that was never used, and a request would make `ottla start` launch it.
    is_in_use = (
        registry.urls != _PRESUMED_REGISTRY or registry.has_responded or _SCHEMAS_TOPIC in snapshot.topics
    )
    if not (registry.urls and is_in_use):
        return []

    try:
        async with asyncio.timeout(_TIMEOUT_S):
            await registry.call("GET", "schemas", "types")
    except TimeoutError:
        return [Finding(Severity.UNKNOWN, Text("The schema registry did not respond in time."))]
    except HttpError as error:
        if error.status != HTTPStatus.FORBIDDEN:  # a registry that rejects this user is running
            problem = Text(
                "The schema registry is unavailable, so applications can't look up or register schemas."
            )
            return [Finding(Severity.WARNING, problem, Suggestion(error.args[0]))]
    return []


def _connector_findings(request: ConsoleRequest, connectors: Sequence[Connector]) -> Iterator[Finding]:
    for connector in connectors:
        name = connector.name
        why = Suggestion(Text("To find out why:"), ("connect", "show", "--", name))
        is_listed_as_blocked = request.watcher.groups.readers.waits(reader_name("sink", name))
        if connector.overall_state == "FAILED":
            yield Finding(Severity.WARNING, Text("The connector {name} has failed.", name=name), why)
        elif connector.overall_state == "STALLED" and not is_listed_as_blocked:
            yield Finding(Severity.WARNING, Text("The connector {name} is stalled.", name=name), why)
