"""The map page, which shows the topics that each producer, group, application and connector uses."""

import asyncio
from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from ottla.client.core.admin.groups import GroupType
from ottla.console.pages.connectors import all_connectors
from ottla.console.pages.service_findings import is_connect_in_use
from ottla.console.rendering.graphs import Arrow, Box, Drawing, lay_out
from ottla.console.request import ConsoleRequest, Page
from ottla.console.watching.connectors import fetch_topics
from ottla.console.watching.snapshot import Snapshot
from ottla.overview.flows import Application, Writer, fetch_application, fetch_writers
from ottla.overview.groups import GroupProgress
from ottla.overview.text import Text
from ottla.overview.topic_names import is_internal_state_topic
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_TOPICS_MAX: Final = 30
_PARTIES_MAX: Final = 60
_CONNECT_S: Final = 1
"""How long to wait for Connect before drawing the map without connectors."""


class ClientNode(NamedTuple):
    """A client or set of clients on the map, with the topics that it reads and writes."""

    box: Box
    reads: Collection[str] = ()
    writes: Collection[str] = ()
    is_running: bool = True

    @property
    def topics(self) -> set[str]:
        return {*self.reads, *self.writes}

    def matches(self, wanted: str) -> bool:
        return wanted in self.box.label.casefold()


async def show_map(request: ConsoleRequest) -> Response:
    snapshot = await request.watcher.snapshot()
    wanted = request.query.get("q", "").strip().casefold()
    connectors = await _connectors(request)
    parties, internal = await _named_parties(request, snapshot, connectors or [])
    parties.sort(key=lambda party: (not party.matches(wanted), not party.is_running))

    related = {name for party in parties if party.matches(wanted) for name in party.topics}
    public = [name for name in snapshot.topics if not is_internal_state_topic(name) and name not in internal]
    matching = [name for name in public if wanted in name.casefold() or name in related]
    active = {name for name in matching if request.watcher.history.latest("rate", name)}
    matching.sort(key=lambda name: (name not in active, name not in related))
    topics = {name: _topic(request, snapshot, name) for name in sorted(matching[:_TOPICS_MAX])}

    unexplained = set(topics).difference(*(party.writes for party in parties))
    writers = await fetch_writers(request.cluster, unexplained)
    unknown = unexplained.intersection(active).difference(*(writer.topics for writer in writers))
    parties, writers = _merge_own_writers(parties, writers)
    producers = _producers(writers, unknown)

    parties = [party for party in (*producers, *parties) if not party.topics.isdisjoint(topics)]
    if parties and not wanted:  # unconnected topics would only clutter the map
        topics = {name: box for name, box in topics.items() if any(name in party.topics for party in parties)}
    is_cut = len(matching) > _TOPICS_MAX or len(parties) > _PARTIES_MAX
    return request.render(
        "map.html",
        drawing=_draw(topics, parties[:_PARTIES_MAX], active),
        is_cut=is_cut,
        lacks_connectors=connectors is None and is_connect_in_use(request, snapshot),
    )


async def _named_parties(
    request: ConsoleRequest, snapshot: Snapshot, connectors: Sequence[ClientNode]
) -> tuple[list[ClientNode], set[str]]:
    """Return the connector and group nodes, along with the Streams applications' internal topics."""
    streams = [name for name, group in snapshot.groups.items() if group.listing.type is GroupType.STREAMS]
    described = await asyncio.gather(
        *(fetch_application(request.cluster, name) for name in streams[:_PARTIES_MAX])
    )
    applications = dict(zip(streams, described, strict=False))

    sink_groups = {f"connect-{connector.box.label}" for connector in connectors}
    groups = [
        _group(request, group, applications.get(name))
        for name, group in snapshot.groups.items()
        if name not in sink_groups
    ]
    return [*connectors, *groups], {name for application in described for name in application.internal}


def _draw(topics: Mapping[str, Box], parties: Sequence[ClientNode], active: Collection[str]) -> Drawing:
    boxes: dict[Hashable, Box] = dict(topics.items())
    arrows = []
    for index, party in enumerate(parties):
        boxes[index] = party.box
        flowing = active if party.is_running else ()
        arrows += [Arrow(name, index, name in flowing) for name in topics if name in party.reads]
        arrows += [Arrow(index, name, name in flowing) for name in topics if name in party.writes]
    return lay_out(boxes, arrows)


def _topic(request: ConsoleRequest, snapshot: Snapshot, name: str) -> Box:
    link = request.url("topics", name, "messages")
    rate = request.watcher.history.latest("rate", name)
    if any(partition.described.leader is None for partition in snapshot.topics[name]):
        return Box("topic failed", name, Text("Offline"), link)
    return Box("topic", name, Text("{rate} per second", rate=request.templates.language.number(rate)), link)


def _group(request: ConsoleRequest, group: GroupProgress, application: Application | None) -> ClientNode:
    name = group.listing.id
    lag = request.templates.language.number(group.lag)
    detail = Text("{n} member, lag {lag}|{n} members, lag {lag}", n=len(group.members or ()), lag=lag)
    box = Box("application" if application else "group", name, detail, request.url("groups", name))
    return ClientNode(
        box, group.topics, application.outputs if application else (), is_running=bool(group.members)
    )


async def _connectors(request: ConsoleRequest) -> list[ClientNode] | None:
    """Return the connectors' nodes, or None if Connect doesn't report them."""
    with suppress(HttpError, TimeoutError):  # the Connectors page reports the error
        async with asyncio.timeout(_CONNECT_S):
            connectors = (await all_connectors(request))[:_PARTIES_MAX]
            topics = await asyncio.gather(
                *(fetch_topics(request.watcher.services.connect, connector.name) for connector in connectors)
            )
        return [
            ClientNode(
                Box(
                    "connector failed" if connector.badge.tone == "bad" else "connector",
                    connector.name,
                    connector.badge.label,
                    request.url("connectors", connector.name),
                ),
                reads=(used or ()) if connector.type == "sink" else (),
                writes=() if connector.type == "sink" else (used or ()),
                is_running=connector.overall_state == "RUNNING",
            )
            for connector, used in zip(connectors, topics, strict=True)
        ]
    return None


def _merge_own_writers(
    parties: Iterable[ClientNode], writers: list[Writer]
) -> tuple[list[ClientNode], list[Writer]]:
    """Merge producers into the group that they are named after.

    For example, `billing` and `billing-1` both belong to the group `billing`. Returns the merged nodes, and
    the producers that didn't match any group.
    """
    merged = []
    for party in parties:
        own = [
            writer
            for writer in writers
            if f"{writer.transactional_id or ''}-".startswith(f"{party.box.label}-")
        ]
        writers = [writer for writer in writers if writer not in own]
        merged.append(party._replace(writes=set(party.writes).union(*(writer.topics for writer in own))))
    return merged, writers


def _producers(writers: Iterable[Writer], unexplained: set[str]) -> list[ClientNode]:
    """Return the producer nodes. Unnamed producers share a box if they write to the same topics."""
    parties = []
    unnamed = dict[frozenset[str], list[int]]()
    for writer in writers:
        if writer.transactional_id is None:
            unnamed.setdefault(writer.topics, []).append(writer.producer_id)
        else:
            parties.append(
                ClientNode(
                    Box("producer", writer.transactional_id, Text("transactional")), writes=writer.topics
                )
            )

    for topics, ids in unnamed.items():
        label = Text("{n} producer|{n} producers", n=len(ids))
        parties.append(
            ClientNode(Box("producer", label, f"id {', '.join(map(str, ids[:9]))}"), writes=topics)
        )
    return parties + [
        ClientNode(Box("producer", Text("Unknown producers")), writes=[name]) for name in sorted(unexplained)
    ]


PAGES: Final = [Page("GET", "/map", show_map)]
