"""Pages for listing, replaying and discarding every reader's open dead letters."""

from collections.abc import Iterator
from http import HTTPStatus
from itertools import islice
from typing import Final

from ottla.client.core.dead_letter import LetterId
from ottla.console.pages.messages import shown
from ottla.console.rendering import contents, message_rows
from ottla.console.rendering.listing import Listing
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.dead_letters import (
    DISCARD_WARNING,
    ORDER_WARNING,
    WAITING_HINT,
    DeadLetterTopic,
    OpenLetter,
)
from ottla.overview.deliveries import deliveries
from ottla.overview.phrases import joined
from ottla.overview.records.masking.rules import MASK
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition
from ottla.web.errors import HttpError
from ottla.web.messages import Response

COUNTING_S: Final = 4
"""How long a request may spend counting new dead letters. The next request picks up where it stopped."""
_ROWS: Final = 50


async def list_topics(request: ConsoleRequest) -> Response:
    summary = await request.watcher.dead_letters.summary(COUNTING_S)
    rows = [
        (topic, reader, count)
        for topic, counts in summary.counts.items()
        for reader, count in counts.items()
        if count
    ]
    return request.render("dead_letter_topics.html", rows=rows, unread=summary.unread)


async def list_letters(request: ConsoleRequest) -> Response:
    name = request.parts["topic"]
    reader = request.query.get("consumer") or None
    if reader and request.http.method == "GET":  # as in `message_filters`, only a POST may filter records
        return request.render("dead_letters.html", topic=name, listing=None)

    request.audited = "dead-letters.read", {"topic": name}  # so that a rejected request is audited too

    topic = await request.watcher.dead_letters.open(name)
    ends = " ".join(str(LetterId(*end)) for end in topic.ends.items())
    total = sum(count for owner, count in topic.open_counts().items() if reader in (None, owner))
    pages = max(1, -(-total // _ROWS))
    page = max(1, min(request.int_parameter("page", 1), pages))
    ids = list(islice(topic.open_ids(reader), (page - 1) * _ROWS, page * _ROWS))

    await request.audit("dead-letters.read", topic=name, ids=list(map(str, ids)))
    async with request.watcher.readers:
        letters = [letter async for letter in topic.describe(ids)]
    if request.config.masks:
        letters = list(map(_masked, letters))

    return request.render(
        "dead_letters.html",
        topic=name,
        listing=Listing(letters, total, page, pages, sort=""),
        shown={"topic_id": topic.id.hex(), "consumer": reader or ""},
        keys={letter.id: await shown(request, letter.key_record) for letter in letters},
        contents=contents,
        links=message_rows,
        ends=ends,
        order_warning=ORDER_WARNING,
        waiting_hint=WAITING_HINT,
    )


async def list_deliveries(request: ConsoleRequest) -> Response:
    """Show what each reader did with a particular message."""
    name = request.parts["topic"]
    if (position := LetterId.parse(f"{request.parts['partition']}@{request.parts['offset']}")) is None:
        raise HttpError(HTTPStatus.NOT_FOUND)

    partition = TopicPartition(name, position.partition)
    await request.audit("dead-letters.read", origin=f"{partition}@{position.offset}")
    snapshot = await request.watcher.snapshot()
    summary = await request.watcher.dead_letters.summary(COUNTING_S)
    topics = [await request.watcher.dead_letters.open(topic) for topic in summary.counts]
    async with request.watcher.readers:
        by_reader = await deliveries(partition, position.offset, snapshot.groups, topics)

    for reader, delivery in by_reader.items():
        if delivery.letter and request.config.masks:
            by_reader[reader] = delivery._replace(letter=_masked(delivery.letter))

    return request.render(
        "message_readers.html",
        topic=name,
        partition=partition,
        offset=position.offset,
        deliveries=by_reader,
        takers=request.watcher.groups.readers.names(),
        unread=summary.unread,
        groups_gap=snapshot.groups_gap,
        order_warning=ORDER_WARNING,
    )


async def replay_letters(request: ConsoleRequest) -> Response:
    topic, ids = await _audited_selection(request, "dead-letters.replay")
    accepted, refused = await topic.replay(ids)

    notice = Text("Replays requested: {count}.", count=accepted)
    for reason, count in refused.items():
        notice = Text("{start} Not replayed: {count}. {reason}", start=notice, count=count, reason=reason)
    if not accepted:
        raise HttpError(HTTPStatus.CONFLICT, notice)
    return _redirect_back(request, notice)


async def discard_letters(request: ConsoleRequest) -> Response:
    topic, ids = await _audited_selection(request, "dead-letters.discard")
    warnings = [DISCARD_WARNING] if await topic.discard(ids) else []
    return _redirect_back(request, joined(Text("The dead letters were discarded."), *warnings))


async def _audited_selection(
    request: ConsoleRequest, action: str
) -> tuple[DeadLetterTopic, Iterator[LetterId]]:
    """Audit and return the dead letters that a form selects.

    The form either lists their `ids`, or selects everything up to the `ends` that the user saw.
    """
    name = request.parts["topic"]
    reader = request.form.get("consumer") or None
    ids = request.form.get("ids", "").split()
    ends = dict(filter(None, map(LetterId.parse, request.form.get("ends", "").split())))
    if not (ids or ends):
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("Select at least one dead letter."))

    await request.audit(action, topic=name, consumer=reader, ids=ids, ends=ends)
    topic = await request.watcher.dead_letters.open(name)
    if request.form["topic_id"] != topic.id.hex():
        raise HttpError(HTTPStatus.CONFLICT, Text("The dead-letter topic was recreated. Reload the page."))

    if ids:
        return topic, iter(topic.parse_ids(ids, reader))
    return topic, (id_ for id_ in topic.open_ids(reader) if id_.offset < ends.get(id_.partition, 0))


def _redirect_back(request: ConsoleRequest, notice: Text) -> Response:
    reader = request.form.get("consumer", "")
    return request.redirect(request.url("dead-letters", request.parts["topic"], consumer=reader), notice)


def _masked(letter: OpenLetter) -> OpenLetter:
    """Hide free-text fields, since an error may quote masked data and a file name may identify a patient."""
    return letter._replace(
        message=letter.message and MASK, response="", source_position=letter.source_position and MASK
    )


PAGES: Final = [
    Page("GET", "/dead-letters", list_topics),
    Page("GET", "/dead-letters/{topic}", list_letters),
    Page("POST", "/dead-letters/{topic}", list_letters, only_reads=True),
    Page("GET", "/topics/{topic}/messages/{partition}/{offset}/consumers", list_deliveries),
    Page("POST", "/dead-letters/{topic}/replay", replay_letters),
    Page("POST", "/dead-letters/{topic}/discard", discard_letters),
]
