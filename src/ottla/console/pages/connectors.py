"""Pages for viewing and managing connectors, including their tasks, errors and dead letters."""

import asyncio
import json
from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from ottla.client.core.dead_letter import group_of, reader_name
from ottla.connect.connectors.dead_letter_topic import default_dead_letter_topic
from ottla.console.pages.connector_descriptions import DESCRIPTIONS
from ottla.console.pages.connector_form import connector_form
from ottla.console.pages.dead_letters import COUNTING_S
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, InvalidFields, Page
from ottla.console.watching.connector_plugins import fetch_errors, fetch_plugins, validate
from ottla.console.watching.connectors import (
    Connector,
    fetch_config,
    fetch_connectors,
    fetch_topics,
    is_ottla_worker,
)
from ottla.console.watching.services import RestService
from ottla.overview.findings import NotFound
from ottla.overview.readers import NEEDS_DEAD_LETTERS
from ottla.overview.text import Text
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import KafkaError
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_ACTIONS: Final = {
    "pause": ("PUT", "", Text("The connector is pausing.")),
    "resume": ("PUT", "", Text("The connector is resuming.")),
    "restart": ("POST", "includeTasks=true", Text("The connector and its tasks are restarting.")),
}
"""The HTTP method, query string and confirmation notice for each action."""
_REQUESTS: Final = {
    "snapshot": Text("The snapshot was requested."),
    "dismiss": Text("The warnings will clear once the task restarts."),
}


async def all_connectors(request: ConsoleRequest) -> list[Connector]:
    """Fetch all connectors. Raises HttpError."""
    hides_content = bool(request.config.masks)
    return await fetch_connectors(await _connect(request, Operation.DESCRIBE), hides_content=hides_content)


async def list_connectors(request: ConsoleRequest) -> Response:
    try:
        connectors = await all_connectors(request)
        error = None
    except HttpError as refusal:
        connectors = []
        error = refusal

    rows = listing(
        request.query,
        connectors,
        lambda connector: f"{connector.name} {connector.class_name}",
        name=lambda connector: connector.name,
        state=lambda connector: connector.overall_state,
    )
    with suppress(HttpError):  # Connect's status is still useful when the brokers are down
        await request.watcher.snapshot()
    lags = {connector.name: _lag(request, connector) for connector in rows.rows}
    return request.render("connectors.html", listing=rows, lags=lags, error=error)


async def show_connector(request: ConsoleRequest) -> Response:
    name = request.parts["name"]
    connect = await _connect(request, Operation.DESCRIBE)
    config = await fetch_config(connect, name)
    connectors, topics = await asyncio.gather(all_connectors(request), fetch_topics(connect, name))

    reader = reader_name("sink", name)
    readers = request.watcher.groups.readers
    with suppress(HttpError):  # Connect's status is still useful when the brokers are down
        await request.watcher.snapshot()
    takes_requests = reader in readers.names()

    dead_topic = (config.get("errors.deadletterqueue.topic.name") or "").strip()
    if not dead_topic and takes_requests:
        dead_topic = readers.state_topic_of(reader).dead_letter_topic
    if not dead_topic:
        dead_topic = _default_dead_letter_topic(name, config)

    connector = next((connector for connector in connectors if connector.name == name), Connector(name))
    return request.render(
        "connector.html",
        connector=connector,
        lag=_lag(request, connector),
        config=config,
        config_text=json.dumps(config, indent=2, ensure_ascii=False),
        topics=topics,
        reader=reader if takes_requests else None,
        waits=readers.waits(reader),
        needs_dead_letters=NEEDS_DEAD_LETTERS,
        dead_topic=dead_topic,
        dead_letter_reader=reader_name("source" if connector.type == "source" else "sink", name),
        dead_letters=await _open_dead_letters(request, dead_topic) if dead_topic else {},
    )


async def show_connector_form(request: ConsoleRequest) -> Response:
    """Show the form for the plug-in named in the query. If none is named, list the installed plug-ins."""
    connect = await _connect_for_form(request)
    if not (plugin := request.query.get("plugin")):
        plugins = await fetch_plugins(connect)
        return request.render("connector_plugins.html", plugins=plugins, descriptions=DESCRIPTIONS)

    settings = await validate(connect, {"connector.class": plugin})
    return request.render("connector_form.html", plugin=plugin, form=connector_form(settings, {}))


async def show_change_form(request: ConsoleRequest) -> Response:
    """Show a form filled in with a connector's current settings, with its secrets hidden."""
    name = request.parts["name"]
    connect = await _connect_for_form(request)
    config = await fetch_config(connect, name)

    plugin = config.get("connector.class", "")
    form = connector_form(await validate(connect, {"connector.class": plugin}), config)
    return request.render("connector_change.html", name=name, plugin=plugin, form=form)


async def create_connector(request: ConsoleRequest) -> Response:
    _check_no_masks(request)
    name = request.form["name"].strip()
    config = _parse_config(request.form["config"])
    connect = await _connect(request)

    await request.audit("connector.create", connector=name, settings=sorted(config))
    try:
        await connect.call("POST", "connectors", body={"name": name, "config": config})
    except HttpError as error:
        if error.status != HTTPStatus.BAD_REQUEST:
            raise
        raise await _with_field_errors(error, connect, {**config, "name": name}) from None
    return request.redirect(request.url("connectors", name), Text("The connector was created."))


async def configure_connector(request: ConsoleRequest) -> Response:
    """Send only the changed settings (KIP-477), which preserves secrets and concurrent changes."""
    _check_no_masks(request)
    name = request.parts["name"]
    connect = await _connect(request)

    old = _parse_config(request.form["shown"])
    new = _parse_config(request.form["config"])
    changes = {key: new.get(key) for key in old.keys() | new.keys() if old.get(key) != new.get(key)}

    await request.audit("connector.configure", connector=name, settings=sorted(changes))

    try:
        await connect.call("PATCH", "connectors", name, "config", body=changes)
    except HttpError as error:
        # Skip validation on Java workers, which would try to log in with "[hidden]" as the password.
        if error.status != HTTPStatus.BAD_REQUEST or not await is_ottla_worker(connect):
            raise
        raise await _with_field_errors(error, connect, {**new, "name": name}) from None
    return request.redirect(request.url("connectors", name), Text("The configuration was saved."))


async def control_connector(request: ConsoleRequest) -> Response:
    name = request.parts["name"]
    action = request.form["action"]
    connect = await _connect(request)
    if action not in _ACTIONS:
        raise HttpError(HTTPStatus.BAD_REQUEST)

    method, query, notice = _ACTIONS[action]
    await request.audit(f"connector.{action}", connector=name)
    await connect.call(method, "connectors", name, action, query=query)
    return request.redirect(request.url("connectors", name), notice)


async def request_snapshot(request: ConsoleRequest) -> Response:
    """Request a snapshot of the captured tables, or dismiss their warnings."""
    name = request.parts["name"]
    action = request.form["action"]
    connect = await _connect(request)
    if action not in _REQUESTS:
        raise HttpError(HTTPStatus.BAD_REQUEST)

    tables = [table.strip() for table in request.form.get("tables", "").split(",") if table.strip()]
    await request.audit(f"connector.{action}", connector=name, tables=tables)
    await connect.call(
        "POST", "ottla", "connectors", name, "requests", body={"action": action, "tables": tables}
    )
    return request.redirect(request.url("connectors", name), _REQUESTS[action])


async def delete_connector(request: ConsoleRequest) -> Response:
    name = request.parts["name"]
    connect = await _connect(request)
    await request.audit("connector.delete", connector=name)
    await connect.call("DELETE", "connectors", name)
    return request.redirect(request.url("connectors"), Text("The connector {name} was deleted.", name=name))


def _lag(request: ConsoleRequest, connector: Connector) -> int | None:
    """Return a sink's lag. Only running tasks can measure it, so otherwise use the committed offsets."""
    lags = [task.current_lag for task in connector.tasks]
    if lags and None not in lags:
        return sum(filter(None, lags))

    snapshot = None if request.watcher.error else request.watcher.latest
    group = snapshot.groups.get(group_of(reader_name("sink", connector.name))) if snapshot else None
    return group.lag if group and connector.type == "sink" else None


async def _open_dead_letters(request: ConsoleRequest, topic: str) -> dict[str, int] | None:
    """Count a topic's open dead letters by reader, or return None if they can't be counted."""
    try:
        async with asyncio.timeout(COUNTING_S):
            return (await request.watcher.dead_letters.open(topic)).open_counts()
    except NotFound:
        return None if request.has_limited_view else {}
    except (KafkaError, TimeoutError):
        return None


async def _connect(request: ConsoleRequest, operation: Operation = Operation.ALTER) -> RestService:
    """Authorize the user, and return the Connect client. Raises HttpError.

    The console checks the permission itself, because the worker might not enforce it.
    """
    if not (connect := request.watcher.services.connect).urls:
        raise HttpError(HTTPStatus.NOT_FOUND, Text("No Kafka Connect address is configured."))
    await request.http.user.require(operation, None)
    return connect


async def _connect_for_form(request: ConsoleRequest) -> RestService:
    """Like `_connect`, but also reject the request if the form could never be submitted."""
    _check_no_masks(request)
    if request.config.is_read_only:
        raise HttpError(HTTPStatus.FORBIDDEN, Text("This console is read-only."))
    return await _connect(request)


async def _with_field_errors(
    error: HttpError, connect: RestService, config: dict[str, object]
) -> InvalidFields:
    field_errors: dict[str, str] = {}
    with suppress(HttpError):  # best effort, since validation only shows which fields are at fault
        field_errors = await fetch_errors(connect, config)
    return InvalidFields(str(error), field_errors)


def _check_no_masks(request: ConsoleRequest) -> None:
    """Reject the request if any topic is masked, because a connector could copy the unmasked data.

    Inspecting the connector's configuration wouldn't be enough, since the connector could read a file or
    table that a sink wrote.
    """
    if request.config.masks:
        text = Text(
            "This console masks fields, and a connector could copy them. Create and change connectors in a "
            "console without masks, or with the Connect REST API."
        )
        raise HttpError(HTTPStatus.FORBIDDEN, text)


def _parse_config(text: str) -> dict[str, object]:
    """Parse a JSON configuration, either bare or wrapped in `{"name": ..., "config": ...}`."""
    try:
        parsed = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise HttpError(
            HTTPStatus.BAD_REQUEST, Text("The configuration is not JSON: {error}", error=str(error))
        ) from None

    if not isinstance(parsed, dict):
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("The configuration must be a JSON object."))
    return inner if isinstance(inner := parsed.get("config"), dict) else parsed


PAGES: Final = [
    Page("GET", "/connectors", list_connectors),
    Page("POST", "/connectors", create_connector),
    Page("GET", "/connectors/new/form", show_connector_form),  # "/connectors/new" could name a connector
    Page("GET", "/connectors/{name}", show_connector),
    Page("POST", "/connectors/{name}", control_connector),
    Page("GET", "/connectors/{name}/config", show_change_form),
    Page("POST", "/connectors/{name}/config", configure_connector),
    Page("POST", "/connectors/{name}/requests", request_snapshot),
    Page("POST", "/connectors/{name}/delete", delete_connector),
]


def _default_dead_letter_topic(name: str, config: Mapping[str, str | None]) -> str:
    """Return the dead-letter topic that a source chooses if its settings name none, or an empty string."""
    class_name = config.get("connector.class") or ""
    if "MllpSource" in class_name and not (config.get("transforms") or "").strip():
        return f"{config.get('topic')}.failed"
    has_default = "MllpSource" in class_name or "MqttSource" in class_name
    return default_dead_letter_topic({"name": name}) if has_default else ""
