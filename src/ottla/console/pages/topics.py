"""Pages for listing, inspecting, creating, expanding and deleting topics."""

import asyncio
from collections.abc import Callable, Sequence
from http import HTTPStatus
from typing import Final, NamedTuple

from ottla.client.administering import configs, topics
from ottla.client.core.admin.configs import describe_documentation
from ottla.client.core.admin.topics import CLUSTER_DEFAULT
from ottla.console.pages.topic_identity import check_identity
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, Page
from ottla.console.watching.snapshot import Snapshot
from ottla.overview.default_week import describe_default_week, fetch_default_week
from ottla.overview.text import Text
from ottla.overview.topics import PartitionState
from ottla.overview.units import to_base_unit
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, AuthorizationFailed, ErrorCode
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_ATTEMPTS: Final = 10


class TopicRow(NamedTuple):
    """A row in the topic list, totalled over the topic's partitions. Unknown numbers are None."""

    name: str
    partitions: int
    replicas: int
    records: int | None
    size: int | None
    is_tiered: bool
    remote_size: int | None
    rate: float | None
    readers: dict[str, int | None]
    offline: int
    lacking: int
    """The number of under-replicated partitions."""

    @property
    def lag(self) -> int | None:
        return max((lag for lag in self.readers.values() if lag is not None), default=None)


async def list_topics(request: ConsoleRequest) -> Response:
    snapshot = await request.watcher.snapshot()
    names = snapshot.topics if request.query.get("internal") else snapshot.user_topics
    rows = listing(
        request.query,
        (_row(request, snapshot, name) for name in names),
        lambda row: row.name,
        name=lambda row: row.name,
        partitions=lambda row: row.partitions,
        records=lambda row: row.records,
        size=lambda row: row.size,
        remote=lambda row: row.remote_size,
        rate=lambda row: row.rate,
        lag=lambda row: row.lag,
        state=lambda row: (row.offline, row.lacking),
    )
    return request.render(
        "topics.html", listing=rows, has_tiers=any(snapshot.topics[name][0].tier for name in names)
    )


async def show_topic(request: ConsoleRequest) -> Response:
    snapshot = await snapshot_with_topic(request)
    name = request.parts["topic"]
    partitions = listing(
        request.query,
        snapshot.topics[name],
        str,
        partition=lambda partition: partition.topic_partition,
        leader=lambda partition: partition.described.leader,
        records=lambda partition: partition.records,
        size=lambda partition: partition.size,
        state=lambda partition: partition.problem,
    )

    row = _row(request, snapshot, name)
    history = request.watcher.history
    return request.render(
        "topic.html", topic=name, row=row, listing=partitions, history=history, groups=snapshot.groups
    )


async def show_settings(request: ConsoleRequest) -> Response:
    snapshot = await snapshot_with_topic(request)
    name = request.parts["topic"]
    resource = ConfigResource(ConfigResourceType.TOPIC, name)

    try:
        entries = (await configs.describe_configs(request.cluster, [name]))[name]
        descriptions = await request.cluster.call(describe_documentation(resource))
    except AuthorizationFailed:
        entries = []
        descriptions = {}

    week = await fetch_default_week(request.cluster, [name] if entries else [])
    kept_bytes = week.kept_bytes.get(name)

    entries.sort(key=lambda setting: (setting.source, setting.name))
    rows = listing(request.query, entries, lambda setting: setting.name)
    count = len(snapshot.topics[name])
    return request.render(
        "topic_settings.html",
        topic=name,
        listing=rows,
        entries=entries,
        descriptions=descriptions,
        partitions=count,
        retention_note=None if kept_bytes is None else describe_default_week(kept_bytes),
    )


async def create_topic(request: ConsoleRequest) -> Response:
    name = request.form["name"].strip()
    partitions = count_field(request, "partitions", 2**31)
    replicas = count_field(request, "replicas", 2**15)
    overrides = _parse_configs(request.form.get("configs", ""))

    await request.audit(
        "topic.create", topic=name, partitions=partitions, replicas=replicas, configs=overrides
    )
    await topics.create_topic(request.cluster, name, partitions, replicas, configs=overrides)
    await _wait_until(request, lambda snapshot: name in snapshot.topics)
    return request.redirect(request.url("topics", name), Text("The topic {name} was created.", name=name))


async def add_partitions(request: ConsoleRequest) -> Response:
    name = request.parts["topic"]
    count = count_field(request, "partitions", 2**31)
    await request.audit("topic.partitions", topic=name, partitions=count)
    await check_identity(request, [name])
    await topics.create_partitions(request.cluster, {name: count})
    await _wait_until(request, lambda snapshot: len(snapshot.topics.get(name, ())) >= count)
    return request.redirect(request.url("topics", name), Text("The topic now has {n} partitions.", n=count))


async def delete_topic(request: ConsoleRequest) -> Response:
    name = request.parts["topic"]
    if request.form["name"] != name:
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("To confirm, type {name}.", name=name))

    await request.audit("topic.delete", topic=name)
    await check_identity(request, [name])
    await topics.delete_topics(request.cluster, [name])
    await _wait_until(request, lambda snapshot: name not in snapshot.topics)
    return request.redirect(request.url("topics"), Text("The topic {name} was deleted.", name=name))


async def snapshot_with_topic(request: ConsoleRequest) -> Snapshot:
    """Return a snapshot that includes the topic named in the URL. Raises HttpError."""
    snapshot = await request.watcher.snapshot()
    name = request.parts["topic"]
    if name not in snapshot.topics and not request.watcher.error:
        await request.watcher.refresh()
        snapshot = request.watcher.latest or snapshot

    if name not in snapshot.topics:
        raise HttpError(
            HTTPStatus.NOT_FOUND,
            Text("There is no topic {name}, or you don't have permission to see it.", name=name),
        )
    return snapshot


def _row(request: ConsoleRequest, snapshot: Snapshot, name: str) -> TopicRow:
    partitions: Sequence[PartitionState] = snapshot.topics[name]
    records = [count for partition in partitions if (count := partition.records) is not None]
    remote_sizes = [size for partition in partitions if (size := partition.remote_size) is not None]
    return TopicRow(
        name,
        partitions=len(partitions),
        replicas=len(partitions[0].described.replicas),
        records=sum(records) if records else None,
        size=snapshot.size_of(name),
        is_tiered=partitions[0].tier is not None,
        remote_size=sum(remote_sizes) if remote_sizes else None,
        rate=request.watcher.history.latest("rate", name),
        readers=snapshot.readers.get(name, {}),
        offline=sum(partition.described.leader is None for partition in partitions),
        lacking=sum(
            len(partition.described.isr) < len(partition.described.replicas) for partition in partitions
        ),
    )


def count_field(request: ConsoleRequest, field: str, limit: int) -> int:
    """Parse a field as a number below `limit`, or return CLUSTER_DEFAULT if the field is empty.

    Raises ApiError if the number is too large, and HttpError if it isn't a whole number.
    """
    if (count := request.int_parameter(field, CLUSTER_DEFAULT)) >= limit:
        raise ApiError(ErrorCode.INVALID_REQUEST, Text("{name} is too large.", name=field))
    return count


def _parse_configs(text: str) -> dict[str, str]:
    pairs = [line.partition("=") for line in text.splitlines() if line.strip()]
    if not all(equals for _, equals, _ in pairs):
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("Write each setting on its own line, as KEY=VALUE."))
    return {key.strip(): to_base_unit(key.strip(), value.strip()) for key, _, value in pairs}


async def _wait_until(request: ConsoleRequest, is_visible: Callable[[Snapshot], bool]) -> None:
    """Wait for a change to be visible. Brokers apply it shortly after the controller confirms it."""
    for _ in range(_ATTEMPTS):
        await request.watcher.refresh()
        if request.watcher.error or request.watcher.latest is None or is_visible(request.watcher.latest):
            return
        await asyncio.sleep(0.05)


PAGES: Final = [
    Page("GET", "/topics", list_topics),
    Page("POST", "/topics", create_topic),
    Page("GET", "/topics/{topic}", show_topic),
    Page("GET", "/topics/{topic}/settings", show_settings),
    Page("POST", "/topics/{topic}/partitions", add_partitions),
    Page("POST", "/topics/{topic}/delete", delete_topic),
]
