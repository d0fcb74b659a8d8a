"""Descriptions of plugins that the worker does not import itself, because an import can block or crash."""

from collections.abc import Callable, Mapping
from dataclasses import MISSING
from typing import Any, Final, NamedTuple

from ottla.config.config_exception import java_text
from ottla.config.settings import Definition, Secret, definitions, documentation, setting
from ottla.connect.api.connector import Connector, Sink, Source
from ottla.connect.api.converter import Converter
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.plugins import UnknownPlugin, built_in
from ottla.connect.config.worker_config import WorkerConfig

KINDS: Final[tuple[Callable[..., Plugin], ...]] = (Connector, Converter, Transformation, Predicate)
_BASES: Final = (Source, Sink, Converter, Transformation, Predicate)


class PluginDescriptor(NamedTuple):
    """The names and settings of a plugin, without any reference to its module."""

    base: type
    simple_name: str
    attributes: dict[str, Any]
    settings: dict[str, dict[str, Any]]
    """The arguments of each `setting(...)` call, keyed by attribute name."""

    def stand_in(self) -> type[Plugin]:
        """Return a class that has the names and the settings of the plugin."""
        settings = {attribute: setting(**arguments) for attribute, arguments in self.settings.items()}
        created: Any = type(self.simple_name, (self.base,), {**self.attributes, **settings})
        created.__abstractmethods__ = frozenset()
        return created  # type: ignore[no-any-return]


def plugin_names(properties: Mapping[str, str]) -> set[str]:
    """Return the names of all plugins in the configuration of a connector."""
    return {
        name.strip()
        for key, name in properties.items()
        if key in ("connector.class", "key.converter", "value.converter", "header.converter")
        or (key.startswith(("transforms.", "predicates.")) and key.endswith(".type"))
    }


async def outline_named(worker: WorkerConfig, name: str) -> list[PluginDescriptor]:
    """A job that returns the plugins with this name. Raises UnknownPlugin."""
    found = []
    errors = []
    for kind in KINDS:
        try:
            found.append(_outline(worker.plugins.find(kind, name)))
        except UnknownPlugin as error:
            errors.append(error)
    if not found:
        raise errors[0]
    return found


async def outline_installed(worker: WorkerConfig) -> list[PluginDescriptor]:
    """A job that returns the plugins of extras and of installed packages."""
    worker.plugins.import_extras()
    found = [plugin for kind in KINDS for plugin in worker.plugins.all(kind)]
    return [_outline(plugin) for plugin in found if plugin not in built_in()]


def _outline(plugin: type[Plugin]) -> PluginDescriptor:
    keys = definitions(plugin)
    attributes: dict[str, Any] = {
        "__module__": plugin.__module__,
        "__qualname__": plugin.__qualname__,
        "__annotations__": {definition.attribute: definition.annotation for definition in keys},
        "__documentation__": documentation(plugin),
        "class_name": str(plugin.class_name),
        "key_prefixes": tuple(plugin.key_prefixes),
        "ignored_keys": tuple(plugin.ignored_keys),
        "refused_keys": dict(plugin.refused_keys),
        "plugin_version": str(plugin.plugin_version),
    }
    if issubclass(plugin, Converter):
        attributes["is_only_for_headers"] = bool(plugin.is_only_for_headers)
    base = next(candidate for candidate in _BASES if issubclass(plugin, candidate))
    return PluginDescriptor(
        base,
        plugin.__name__,
        attributes,
        {definition.attribute: _arguments(definition) for definition in keys},
    )


def _arguments(key: Definition) -> dict[str, Any]:
    arguments: dict[str, Any] = {
        "key": key.key,
        "other_key": key.other_key,
        "type": key.type,
        "syntax": key.syntax,
        "importance": key.importance,
    }
    if key.default is not MISSING:
        is_plain = type(key.default) in (type(None), bool, int, float, str, list, Secret)
        arguments["default"] = key.default if is_plain else java_text(key.default)
    return arguments
