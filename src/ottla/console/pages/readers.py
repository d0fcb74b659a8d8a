"""The reader page, which shows where a reader is blocked and lets users skip or reprocess messages."""

from collections.abc import Sequence
from datetime import UTC
from http import HTTPStatus
from typing import Final

from ottla.client.core.dead_letter import group_of
from ottla.client.runtime.ports import wall_ms
from ottla.console.pages.topic_identity import check_identity, identity
from ottla.console.request import ConsoleRequest, Page
from ottla.overview import reader_requests
from ottla.overview.findings import NotFound
from ottla.overview.reader_requests import OffsetSelection, ResendPlan, TimeSelection, parse_offsets
from ottla.overview.readers import READING_S
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_SKIP_S: Final = 10
_RESEND_S: Final = 3
"""How long a request waits for the reader before redirecting to a page that shows the progress."""


async def show_reader(request: ConsoleRequest) -> Response:
    name = request.parts["consumer"]
    snapshot = await request.watcher.snapshot()
    readers = request.watcher.groups.readers
    await readers.refresh(READING_S)
    dead_letter_topic = readers.state_topic_of(name).dead_letter_topic

    plan: ResendPlan | None = None
    refusal = None
    if topic := request.query.get("topic"):
        try:
            plan = await reader_requests.plan_resend(readers, name, topic, _selection(request))
        except (HttpError, NotFound, ReadRefused) as error:
            refusal = error.args[0]

    requests = plan.requests if plan else []
    return request.render(
        "reader.html",
        name=name,
        group=snapshot.groups.get(group_of(name)),
        dead_letter_topic=dead_letter_topic if dead_letter_topic in snapshot.topics else "",
        waits=readers.waits(name),
        resends=readers.resends(name),
        plan=plan,
        encoded=" ".join(f"{resend.partition.partition}@{resend.offsets}" for resend in requests),
        identity=identity(request, {resend.partition.topic for resend in requests}),
        refusal=refusal,
    )


async def skip(request: ConsoleRequest) -> Response:
    name = request.form["consumer"]
    partition = TopicPartition(request.form["topic"], request.int_parameter("partition"))
    # An offset of -1 stands for a Streams timer or held-back result, which has no offset.
    offset = -1 if request.form.get("offset") == "-1" else request.int_parameter("offset")
    await request.audit("consumer.skip", consumer=name, origin=f"{partition}@{offset}")

    readers = request.watcher.groups.readers
    planned = await reader_requests.plan_skip(readers, name, partition, offset)
    topic, letter, text = await reader_requests.skip(readers, planned, _SKIP_S)
    if letter is None:
        raise HttpError(HTTPStatus.GATEWAY_TIMEOUT, text)
    return request.redirect(request.url("dead-letters", topic, consumer=name), text)


async def reprocess_records(request: ConsoleRequest) -> Response:
    """Reprocess exactly the previewed offsets, so that a time range can't grow after the user has seen it."""
    name = request.parts["consumer"]
    topic = request.form["topic"]
    selection = _decode(request.form["ranges"])
    await request.audit(
        "consumer.reprocess", consumer=name, topic=topic, ranges=request.form["ranges"].split()
    )

    await check_identity(request, {topic})
    readers = request.watcher.groups.readers
    plan = await reader_requests.plan_resend(readers, name, topic, selection)
    statuses = await reader_requests.execute_resend(readers, plan, _RESEND_S)

    outcome = reader_requests.describe_resend_outcome(statuses)
    if any(status.obstacle for status in statuses):
        raise HttpError(HTTPStatus.CONFLICT, outcome)
    return request.redirect(request.url("consumers", name), outcome)


async def cancel(request: ConsoleRequest) -> Response:
    name = request.parts["consumer"]
    await request.audit("consumer.cancel", consumer=name)
    count = await reader_requests.cancel_requests(request.watcher.groups.readers, name)
    return request.redirect(request.url("consumers", name), Text("Requests cancelled: {count}.", count=count))


def _selection(request: ConsoleRequest) -> Sequence[OffsetSelection] | TimeSelection:
    offsets, since, until = (request.query.get(name, "") for name in ("offsets", "since", "until"))
    partition = request.int_parameter("partition") if request.query.get("partition") else None
    if offsets and partition is not None and not (since or until):
        return [parse_offsets(partition, offsets)]
    if since and not offsets:
        until_ms = parse_time(until, wall_ms(), UTC) if until else None
        return TimeSelection(parse_time(since, wall_ms(), UTC), until_ms, partition)
    raise ReadRefused(Text("Enter either a partition and offsets, or a time."))


def _decode(text: str) -> list[OffsetSelection]:
    """Parse ranges such as `0@17-20 1@5`."""
    pairs = [word.partition("@")[::2] for word in text.split()]
    if not all(number.isdecimal() and len(number) < 10 for number, _ in pairs):
        raise HttpError(HTTPStatus.BAD_REQUEST)
    return [parse_offsets(int(number), offsets) for number, offsets in pairs]


PAGES: Final = [
    Page("GET", "/consumers/{consumer}", show_reader),
    Page("POST", "/skip", skip),
    Page("POST", "/consumers/{consumer}/reprocess", reprocess_records),
    Page("POST", "/consumers/{consumer}/cancel", cancel),
]
