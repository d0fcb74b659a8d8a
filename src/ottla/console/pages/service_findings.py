"""Finds the problems with Kafka Connect that the Overview reports."""

import asyncio
from http import HTTPStatus
from typing import Final

from ottla.client.core.dead_letter import SINK_GROUP_PREFIX, reader_name
from ottla.console.pages.connectors import all_connectors
from ottla.console.request import ConsoleRequest
from ottla.console.watching.snapshot import Snapshot
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.text import Text
from ottla.web.errors import HttpError

_TIMEOUT_S: Final = 3
_PRESUMED_URLS: Final = ["http://localhost:8083"]
"""The address that `ottla start` gives its console, whether or not the user ever starts a worker."""


async def connector_findings(request: ConsoleRequest, snapshot: Snapshot) -> list[Finding] | None:
    """Report failed and stalled connectors, or that Connect is down. Return None if the user can't check."""
    connect = request.watcher.services.connect
    if not connect.urls:
        return []
    if request.has_limited_view:
        return None

    try:
        async with asyncio.timeout(_TIMEOUT_S):
            connectors = await all_connectors(request)
    except TimeoutError:
        return [Finding(Severity.UNKNOWN, Text("Kafka Connect did not report its connectors in time."))]
    except HttpError as error:
        if error.status == HTTPStatus.FORBIDDEN:
            return None
        is_in_use = (
            connect.urls != _PRESUMED_URLS
            or connect.has_responded
            or any(name.startswith(SINK_GROUP_PREFIX) for name in (*snapshot.groups, *snapshot.topics))
        )
        problem = Text("Kafka Connect is unavailable, so its connectors may not be running.")
        return [Finding(Severity.WARNING, problem, Suggestion(error.args[0]))] if is_in_use else []

    findings = []
    for connector in connectors:
        name = connector.name
        why = Suggestion(Text("To find out why:"), ("connect", "show", "--", name))
        is_listed_as_blocked = request.watcher.groups.readers.waits(reader_name("sink", name))
        if connector.overall_state == "FAILED":
            findings.append(
                Finding(Severity.WARNING, Text("The connector {name} has failed.", name=name), why)
            )
        elif connector.overall_state == "STALLED" and not is_listed_as_blocked:
            findings.append(
                Finding(Severity.WARNING, Text("The connector {name} is stalled.", name=name), why)
            )
    return findings
