"""The broker page, which shows a broker's settings."""

from http import HTTPStatus
from typing import Final

from ottla.client.core.admin.configs import ConfigEntry, describe_configs
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.brokers import FAILURES, call_once
from ottla.overview.text import Text
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import AuthorizationFailed
from ottla.web.errors import HttpError
from ottla.web.messages import Response


async def show_broker(request: ConsoleRequest) -> Response:
    snapshot = await request.watcher.snapshot()
    id_ = request.parts["broker"]
    brokers = {str(node.id): node for node in snapshot.cluster.nodes if "broker" in node.roles}
    if id_ not in brokers:
        raise HttpError(HTTPStatus.NOT_FOUND, Text("There is no broker {id}.", id=id_))

    resource = ConfigResource(ConfigResourceType.BROKER, id_)
    entries: list[ConfigEntry] = []
    why_empty = Text("Nothing matches.")
    try:
        entries = (await call_once(request.cluster, describe_configs([resource])))[resource]
    except AuthorizationFailed:
        why_empty = Text("You don't have permission to see the settings of this broker.")
    except FAILURES:
        why_empty = Text("The broker is not responding, so its settings are unknown.")

    entries.sort(key=lambda setting: (setting.source, setting.name))
    rows = listing(request.query, entries, lambda setting: setting.name)
    return request.render(
        "broker.html", node=brokers[id_], cluster=snapshot.cluster, listing=rows, why_empty=why_empty
    )


PAGES: Final = [Page("GET", "/brokers/{broker}", show_broker)]
