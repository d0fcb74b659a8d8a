"""Jobs, which run a connector's code outside its tasks. The host gives each job its own process."""

from collections.abc import Mapping, Sequence
from contextlib import closing
from hashlib import sha256
from typing import Any, NamedTuple

from ottla.connect.api.calling import Caller
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.snapshot_source import SnapshotRequest, SnapshotSource
from ottla.connect.config.connector_config import SourceConfig, configure_connector
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.tasks.clients import admin_settings, consumer_group
from ottla.connect.tasks.secrets import VARIABLE, with_variables


class Split(NamedTuple):
    """The task configurations that a connector's `split` asked for."""

    tasks: tuple[dict[str, str], ...]
    again_ms: int | None
    """How long to wait before calling `split` again."""
    digest: bytes = b""
    """A hash of the connector's properties, with variables resolved."""
    reloads: bool = False
    """Whether the connector uses variables, and its tasks should restart when their values change."""


class Clients(NamedTuple):
    """The client settings for accessing a connector's offsets with that connector's permissions."""

    settings: dict[str, Any]
    group: str | None
    """The consumer group of a sink."""
    offsets_topic: str | None
    """The source's own offsets topic, if it has one."""


async def split(worker: WorkerConfig, properties: Mapping[str, str]) -> Split:
    """Generate a connector's task configurations."""
    resolved = worker.resolve(properties)
    connector, config, _ = configure_connector(properties, worker)
    with closing(Caller()) as caller:
        parts = list(await caller.call(connector.split, min(config.tasks_max, worker.connector_tasks_max)))

    if len(parts) > config.tasks_max and config.tasks_max_enforce:
        raise ConnectError(
            f"The connector {config.name} has generated {len(parts)} tasks, which is greater than "
            f"{config.tasks_max}, the maximum number of tasks it is configured to create."
        )

    common = {**properties, "task.class": f"{connector.class_name.removesuffix('Connector')}Task"}
    texts = ({str(key): str(value) for key, value in part.items()} for part in parts)
    tasks = tuple(common | part for part in with_variables(texts, properties, worker))
    reloads = config.config_action_reload == "restart" and resolved != properties
    return Split(tasks, connector.split_interval_ms, _digest(resolved), reloads)


async def has_new_values(worker: WorkerConfig, properties: Mapping[str, str], digest: bytes) -> bool:
    """Return whether the variables have changed since the `Split` with this digest.

    A missing value doesn't count as a change, because the variable's file may be only half written.
    """
    resolved = worker.resolve(properties)
    return _digest(resolved) != digest and not any(map(VARIABLE.search, resolved.values()))


def _digest(properties: Mapping[str, str]) -> bytes:
    return sha256(ascii(sorted(properties.items())).encode()).digest()


async def find_clients(worker: WorkerConfig, properties: Mapping[str, str]) -> Clients:
    configured = configure_connector(properties, worker)
    settings = admin_settings(configured, worker)
    if isinstance(configured.config, SourceConfig):
        return Clients(settings, None, configured.config.offsets_storage_topic)
    return Clients(settings, consumer_group(configured, worker), None)


async def check_offsets(
    worker: WorkerConfig, properties: Mapping[str, str], offsets: Sequence[SourceOffset]
) -> None:
    """Raise ConnectError if a source can't resume from these offsets."""
    connector = configure_connector(properties, worker).connector
    assert isinstance(connector, Source), "only source offsets are checked"
    for partition, offset in offsets:
        if offset is not None:
            connector.check_offset(partition, offset)


async def rejection_reason(
    worker: WorkerConfig, properties: Mapping[str, str], request: SnapshotRequest
) -> str:
    """Return why a connector can't fulfil a request, or an empty string if there is no obstacle."""
    connector = configure_connector(properties, worker).connector
    if not isinstance(connector, SnapshotSource):
        return "Only change data capture connectors support snapshots and their warnings."
    try:
        await connector.check_request(request)
    except ConnectError as error:
        return str(error)
    return ""
