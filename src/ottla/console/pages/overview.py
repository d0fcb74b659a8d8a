"""The home page, which shows problems, charts, nodes and disks."""

import asyncio
from heapq import nlargest
from typing import Final

from ottla.console.pages.service_findings import check_connect, registry_findings
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.cluster.findings import unchecked
from ottla.overview.cluster.stopping import stop_blockers
from ottla.overview.findings import Severity
from ottla.overview.readers import wait_finding
from ottla.web.messages import Response

_TOP: Final = 6
_COUNTING_S: Final = 2


async def show_overview(request: ConsoleRequest) -> Response:
    snapshot = await request.watcher.snapshot()
    history = request.watcher.history
    bootstrap = snapshot.cluster.bootstrap
    findings = list(snapshot.findings)
    skipped = unchecked(snapshot.cluster)
    if not request.watcher.error:
        connect, registry, letters = await asyncio.gather(
            check_connect(request, snapshot),
            registry_findings(request, snapshot),
            request.watcher.dead_letters.findings(_COUNTING_S),
        )
        findings += [*connect.findings, *registry, *letters]
        skipped += connect.unchecked

    waits = [wait_finding(report, bootstrap) for report in snapshot.waits]  # shown in a separate table
    severities = [finding.severity for finding in (*findings, *waits)]

    return request.render(
        "overview.html",
        snapshot=snapshot,
        findings=sorted(findings, key=lambda finding: finding.severity),
        problems=[severity for severity in severities if severity is not Severity.INFO],
        hint_count=severities.count(Severity.INFO),
        unchecked=skipped,
        history=history,
        blockers={node.id: stop_blockers(snapshot.cluster, node) for node in snapshot.cluster.nodes},
        busiest=nlargest(
            _TOP,
            snapshot.user_topics,
            key=lambda name: (history.latest("rate", name) or 0, snapshot.size_of(name) or 0),
        ),
        furthest=nlargest(
            _TOP, snapshot.groups.values(), key=lambda group: -1 if group.lag is None else group.lag
        ),
    )


PAGES: Final = [Page("GET", "/", show_overview)]
