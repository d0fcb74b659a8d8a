"""Previews of topic changes, and the handlers that change a topic's settings or empty it."""

import re
from collections.abc import Awaitable
from http import HTTPStatus
from typing import Final

from ottla.client.administering.configs import alter_configs, describe_configs
from ottla.console.pages.topic_identity import check_identity, identity
from ottla.console.pages.topics import count_field, snapshot_with_topic
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.text import Text
from ottla.overview.topic_changes import TopicChange, TopicPlanner
from ottla.overview.units import to_base_unit
from ottla.protocol.errors import ApiError
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_ENDS: Final = re.compile(r"\d{1,18}( \d{1,18})*", re.ASCII)
"""Matches the list of partition end offsets that the preview recorded."""


async def preview_setting(request: ConsoleRequest) -> Response:
    partitions = (await snapshot_with_topic(request)).topics[request.parts["topic"]]
    key = request.query.get("key", "").strip()
    value = request.query.get("value")
    old = await _current_value(request, key)
    planning = TopicPlanner(request.cluster, partitions).settings({key: value})
    return await _preview(request, "topic_setting.html", planning, key=key, value=value, old=old)


async def change_setting(request: ConsoleRequest) -> Response:
    """Change a topic setting, or reset it to its default if the form has no value."""
    name = request.parts["topic"]
    key = request.form["key"].strip()
    value = request.form.get("value")
    await request.audit("topic.configure", topic=name, setting=key, value=value)

    await check_identity(request, [name])
    # The preview's warnings about lost data only hold for the value that it started from.
    if "old" in request.form and request.form["old"] != await _current_value(request, key):
        text = Text("{key} has changed since the preview. Preview the change again.", key=key)
        raise HttpError(HTTPStatus.CONFLICT, text)

    added = {} if value is None else {key: to_base_unit(key, value)}
    await alter_configs(request.cluster, name, added, deleted=[] if added else [key])
    await request.watcher.refresh()
    return request.redirect(request.url("topics", name, "settings"), Text("{key} was changed.", key=key))


async def _current_value(request: ConsoleRequest, key: str) -> str:
    name = request.parts["topic"]
    entries = (await describe_configs(request.cluster, [name]))[name]
    return next((entry.value or "" for entry in entries if entry.name == key), "")


async def preview_emptying(request: ConsoleRequest) -> Response:
    await request.watcher.refresh()
    partitions = (await snapshot_with_topic(request)).topics[request.parts["topic"]]
    ends = " ".join(str(partition.end) for partition in partitions)
    planning = TopicPlanner(request.cluster, partitions).plan_emptying()
    return await _preview(request, "topic_emptying.html", planning, ends=ends)


async def empty_topic(request: ConsoleRequest) -> Response:
    """Delete only the records that the preview counted."""
    name = request.parts["topic"]
    if request.form["name"] != name:
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("To confirm, type {name}.", name=name))
    if not _ENDS.fullmatch(request.form["ends"]):
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("The plan is invalid. Preview the change again."))

    ends = list(map(int, request.form["ends"].split()))
    await request.audit("topic.empty", topic=name, ends=ends)

    partitions = (await snapshot_with_topic(request)).topics[name]
    await check_identity(request, [name])
    previewed = [partition._replace(end=end) for partition, end in zip(partitions, ends, strict=False)]
    await (await TopicPlanner(request.cluster, previewed).plan_emptying()).make()
    await request.watcher.refresh()
    return request.redirect(request.url("topics", name), Text("The previewed messages were deleted."))


async def preview_partitions(request: ConsoleRequest) -> Response:
    partitions = (await snapshot_with_topic(request)).topics[request.parts["topic"]]
    count = count_field(request, "partitions", 2**31)
    planning = TopicPlanner(request.cluster, partitions).plan_add_partitions(count - len(partitions))
    return await _preview(request, "topic_partitions.html", planning, count=count)


async def preview_deletion(request: ConsoleRequest) -> Response:
    await request.watcher.refresh()
    partitions = (await snapshot_with_topic(request)).topics[request.parts["topic"]]
    return await _preview(
        request, "topic_deletion.html", TopicPlanner(request.cluster, partitions).deletion()
    )


async def _preview(
    request: ConsoleRequest, template: str, planning: Awaitable[TopicChange], **values: object
) -> Response:
    name = request.parts["topic"]
    values |= {"topic": name, "identity": identity(request, [name])}
    try:
        return request.render(template, change=await planning, refusal=None, **values)
    except ApiError as error:
        return request.render(template, change=None, refusal=error.args[0], **values)


PAGES: Final = [
    Page("GET", "/topics/{topic}/settings/preview", preview_setting),
    Page("POST", "/topics/{topic}/settings", change_setting),
    Page("GET", "/topics/{topic}/settings/empty", preview_emptying),
    Page("POST", "/topics/{topic}/settings/empty", empty_topic),
    Page("GET", "/topics/{topic}/settings/partitions", preview_partitions),
    Page("GET", "/topics/{topic}/settings/delete", preview_deletion),
]
