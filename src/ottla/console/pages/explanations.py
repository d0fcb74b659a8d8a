"""The page that explains a topic's current state."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from ottla.console.pages.topics import snapshot_with_topic
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.cluster.findings import topic_findings
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.questions import explain_topic
from ottla.web.messages import Response

_TIMEOUT_S: Final = 6


async def explain(request: ConsoleRequest) -> Response:
    snapshot = await snapshot_with_topic(request)
    topic = request.parts["topic"]
    watched = request.watcher.groups.watched
    explanations = await answers(request, partial(explain_topic, request.cluster, topic, watched=watched))
    findings = topic_findings(snapshot.cluster, topic)
    return request.render("topic_why.html", topic=topic, findings=findings, answers=explanations)


async def answers(
    request: ConsoleRequest, ask: Callable[[], Awaitable[list[Explanation]]]
) -> list[Explanation] | None:
    """Return the explanations, or None if the cluster does not respond in time."""
    if request.watcher.error:
        return None

    try:
        async with asyncio.timeout(_TIMEOUT_S):
            return await ask()
    except TimeoutError:
        return None


PAGES: Final = [Page("GET", "/topics/{topic}/why", explain)]
