"""Describes plugins without importing them into the worker, since an import can block or crash."""

from collections.abc import Callable, Mapping
from dataclasses import MISSING
from typing import Any, Final, NamedTuple

from ottla.config.config_exception import format_java_value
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
    """A plugin's names and settings, in a form that can be used without importing the plugin."""

    base: type
    simple_name: str
    attributes: dict[str, Any]
    settings: dict[str, dict[str, Any]]
    """The arguments of each `setting(...)` call, keyed by attribute name."""

    def placeholder_class(self) -> type[Plugin]:
        """Return a placeholder class with the same names and settings as the plugin."""
        settings = {attribute: setting(**arguments) for attribute, arguments in self.settings.items()}
        created: Any = type(self.simple_name, (self.base,), {**self.attributes, **settings})
        created.__abstractmethods__ = frozenset()
        return created  # type: ignore[no-any-return]


def plugin_names(properties: Mapping[str, str]) -> set[str]:
    """Return the names of all the plugins that a connector's configuration refers to."""
    return {
        name.strip()
        for key, name in properties.items()
        if key in ("connector.class", "key.converter", "value.converter", "header.converter")
        or (key.startswith(("transforms.", "predicates.")) and key.endswith(".type"))
    }


async def describe_named_plugins(worker: WorkerConfig, name: str) -> list[PluginDescriptor]:
    """Describe the plugins with this name. Runs as a job, and raises UnknownPlugin if none match."""
    descriptors = []
    errors = []
    for kind in KINDS:
        try:
            descriptors.append(_describe(worker.plugins.find(kind, name)))
        except UnknownPlugin as error:
            errors.append(error)

    if not descriptors:
        raise errors[0]
    return descriptors


async def describe_installed_plugins(worker: WorkerConfig) -> list[PluginDescriptor]:
    """Describe the plugins provided by extras and installed packages. Runs as a job."""
    worker.plugins.import_extras()
    plugins = [plugin for kind in KINDS for plugin in worker.plugins.all(kind)]
    return [_describe(plugin) for plugin in plugins if plugin not in built_in()]


def _describe(plugin: type[Plugin]) -> PluginDescriptor:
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
        {definition.attribute: _setting_arguments(definition) for definition in keys},
    )


def _setting_arguments(key: Definition) -> dict[str, Any]:
    arguments: dict[str, Any] = {
        "key": key.key,
        "other_key": key.other_key,
        "type": key.type,
        "syntax": key.syntax,
        "importance": key.importance,
    }
    if key.default is not MISSING:
        is_plain = type(key.default) in (type(None), bool, int, float, str, list, Secret)
        arguments["default"] = key.default if is_plain else format_java_value(key.default)
    return arguments
