"""The endpoints that list plugins and their settings, and validate configurations."""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

from ottla.connect.api.connector import Connector, Sink, Source
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.plugins import UnknownPlugin
from ottla.connect.herder.errors import BadRequest, NotFound
from ottla.connect.rest.bodies import read_flag, read_properties
from ottla.connect.rest.context import Context
from ottla.connect.rest.keys import common_keys, keys_of
from ottla.connect.tasks.secrets import Secrets
from ottla.web.messages import Request, Response, json_response

_CONNECTORS: Final[dict[str, Callable[..., Plugin]]] = {"sink": Sink, "source": Source}
_OTHERS: Final[dict[str, Callable[..., Plugin]]] = {
    "transformation": Transformation,
    "predicate": Predicate,
    "converter": Converter,
    "header_converter": Converter,
}


async def list_plugins(context: Context, request: Request) -> Response:
    kinds = _CONNECTORS if read_flag(request, "connectorsOnly", "true") else _CONNECTORS | _OTHERS
    await context.learn_installed()
    return json_response(
        [
            {"class": plugin.class_name, "type": name, "version": plugin.plugin_version}
            for name, kind in kinds.items()
            for plugin in context.state.plugins.all(kind)
            if not (name == "converter" and issubclass(plugin, Converter) and plugin.is_only_for_headers)
        ]
    )


async def list_keys(context: Context, request: Request) -> Response:
    with suppress(ConnectError):  # `_find` reports the plugin as unknown
        await context.learn(request.parts["plugin"])
    plugin = _find(context, request.parts["plugin"])
    version = request.parameter("version", "latest")
    if version not in ("", "latest", plugin.plugin_version):
        raise BadRequest(
            f"Plugin {plugin.class_name} not found that matches the version range [{version},{version}], "
            f"available versions: [{plugin.plugin_version}]"
        )

    keys = keys_of(plugin)
    if issubclass(plugin, Connector):
        own = {key.name for key in keys}
        keys += [key for key in common_keys(plugin) if key.name not in own]
    return json_response([key.describe() for key in keys])


async def validate(context: Context, request: Request) -> Response:
    """Validate a configuration.

    Clients can't compare masked values themselves, so `?compare=true` also reports which settings differ from
    the stored ones.
    """
    given, nulls = read_properties(request.json())
    included = given.get("connector.class")
    wanted = request.parts["plugin"]
    if included is not None and not included.removesuffix("Connector").endswith(
        wanted.removesuffix("Connector")
    ):
        raise BadRequest(f"Included connector type {included} does not match request type {wanted}")

    await context.catch_up()
    name = given.get("name", "")
    properties = context.with_secrets(name, given)
    result = await context.validate(properties, nulls)
    if request.parameter("compare") == "true" and not result["error_count"]:
        result["comparison"] = {
            "config": Secrets(properties, context.state.plugins).redacted(),
            "changed": context.secrets_of(name).changed_keys(properties),
        }
    return json_response(result)


def _find(context: Context, name: str) -> type[Plugin]:
    for kind in (Connector, *_OTHERS.values()):
        try:
            return context.state.plugins.find(kind, name)
        except UnknownPlugin:
            continue
    raise NotFound(f"Unknown plugin {name}.")
