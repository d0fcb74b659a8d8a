"""Looks up plugin classes by name, among the built-ins, entry points and modules in `plugin.path`.

Configurations arrive through the REST API, so they may only refer to code that the operator installed for
Connect. They can't refer to any other module, or to a function that a plugin module merely imports.
"""

import logging
import os
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from importlib import import_module
from importlib.machinery import PathFinder
from inspect import isabstract, iscoroutinefunction, isfunction
from pathlib import Path
from typing import Any, Final, TypeVar

from ottla.config.config_exception import ConfigException
from ottla.connect import connectors, converters, transforms
from ottla.connect.api.errors import explain
from ottla.connect.api.java_worker import JAVA_PACKAGES, USE_JAVA
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.config.extras import EXTRAS, Extra
from ottla.extras import install_advice

ENTRY_POINTS: Final = "ottla.connect"
"""The entry point group in which installed packages register their plugins."""
Kind = TypeVar("Kind", bound=Plugin)
_log = logging.getLogger("ottla.connect")


class UnknownPlugin(ConfigException):
    """No plugin of the expected kind exists under this name, or its module can't be imported."""


class Plugins:
    """The registry of plugins available to a worker."""

    def __init__(
        self,
        path: Sequence[str] = (),
        known: Sequence[type[Plugin]] = (),
        data_path: Sequence[str | Path] = (),
    ) -> None:
        """Create the registry.

        Args:
            path: The `plugin.path` directories. Their modules are imported on first use.
            known: Additional plugin classes, for tests.
            data_path: The `allowed.paths` entries. Nothing is imported from these paths, because other
                programs can write to them.
        """
        self._data_path = [Path(entry).resolve() for entry in data_path]
        self._path = [str(Path(entry).resolve()) for entry in path]
        self._imported: dict[str, type[Plugin]] = {}
        self._known = list(known)

    def __reduce__(self) -> tuple[type["Plugins"], tuple[object, ...]]:
        """Pickle without the loaded classes, so that a child process imports only its own connector."""
        return Plugins, (self._path, self._known, self._data_path)

    def all(self, kind: Callable[..., Kind]) -> list[type[Kind]]:
        """Return all plugins of the given kind, such as `Source`.

        Plugins in `plugin.path` are only listed once a configuration has referred to them.
        """
        return sorted(set(_of_kind(self._loaded(), kind)), key=lambda plugin: plugin.class_name)

    def import_extras(self) -> None:
        """Import the extras whose libraries are installed, so that `all` lists them. Takes about a second."""
        for extra in EXTRAS:
            with suppress(UnknownPlugin):
                self._import_extra(extra)

    @staticmethod
    def is_built_in(name: str) -> bool:
        return any(name in _names(plugin) for plugin in built_in())

    def find(self, kind: Callable[..., Kind], name: str) -> type[Kind]:
        """Look up a plugin by its full name, or by an alias such as `FileStreamSource`.

        Raises UnknownPlugin.
        """
        for candidates in self._candidates(name):
            for plugin in _of_kind(candidates, kind):
                if name in _names(plugin):
                    return plugin

        for abstract in [*self._known, *self._imported.values()]:
            if kind in abstract.__mro__ and name in _names(abstract):
                missing = " and ".join(sorted(getattr(abstract, "__abstractmethods__", ())))
                raise UnknownPlugin(f"Class {name} must define the method {missing}.")

        advice = f" This worker can't load Java classes. {USE_JAVA}" if name.startswith(JAVA_PACKAGES) else ""
        if name.rpartition(".")[2] == "FhirSink":
            advice = (
                " Use HttpSinkConnector, as in 'Forward requests to a server' in docs/connectors/fhir.md."
            )
        raise UnknownPlugin(f"Class {name} could not be found.{advice}")

    def _loaded(self) -> list[type[Plugin]]:
        return [*self._known, *built_in(), *_installed(), *self._imported.values()]

    def _candidates(self, name: str) -> Iterator[list[type[Plugin]]]:
        """Yield lists of candidate classes for this name, trying the cheapest lookups first."""
        yield [*self._known, *built_in()]
        yield [
            self._import_extra(extra)
            for extra in EXTRAS
            if name in _aliases(extra.class_name, extra.python_name)
        ]
        yield _installed()
        yield self._import(name)

    def _import_extra(self, extra: Extra) -> type[Plugin]:
        try:
            self._imported[extra.class_name] = plugin = extra.load()
        except ImportError as error:
            advice = "" if extra.extra is None else f" {install_advice(extra.extra)}"
            raise UnknownPlugin(
                f"{extra.class_name} needs the package {error.name} on each worker.{advice}"
            ) from None
        return plugin

    def _import(self, name: str) -> list[type[Plugin]]:
        module_name, _, attribute = name.rpartition(".")
        if name not in self._imported and self._is_in_path(module_name):
            sys.path += [entry for entry in self._path if entry not in sys.path]
            try:
                plugin = getattr(import_module(module_name), attribute, None)
            except (Exception, SystemExit) as error:  # noqa: BLE001  # a module can raise anything
                reason = str(error) if isinstance(error, SyntaxError | ImportError) else explain(error)
                raise UnknownPlugin(f"The module {module_name} can't be imported: {reason}") from None

            if isfunction(plugin) and plugin.__module__ == module_name:
                plugin = _as_transformation(name, plugin)
            if isinstance(plugin, type) and issubclass(plugin, Plugin) and plugin.__module__ == module_name:
                self._imported[name] = plugin

        return [self._imported[name]] if name in self._imported else []

    def _is_in_path(self, module_name: str) -> bool:
        """Return whether the module's top-level package is in `plugin.path` and nowhere else.

        Returns False for a module in a data directory.
        """
        if not all(part.isidentifier() for part in module_name.split(".")):
            return False
        if any(self._is_data(Path(directory), module_name) for directory in self._path):
            return False

        package = module_name.partition(".")[0]
        PathFinder.invalidate_caches()  # the file may have just been added
        others = [entry for entry in sys.path if str(Path(entry).resolve()) not in self._path]
        is_elsewhere = package in sys.stdlib_module_names or PathFinder.find_spec(package, others)
        return PathFinder.find_spec(package, self._path) is not None and not is_elsewhere

    def _is_data(self, directory: Path, module_name: str) -> bool:
        """Return whether a module is in a data directory (`allowed.paths`) nested in a plugin directory."""
        module = Path(os.path.realpath(directory.joinpath(*module_name.split("."))))
        return any(
            module.is_relative_to(data_directory) and not directory.is_relative_to(data_directory)
            for data_directory in self._data_path
        )


def built_in() -> list[type[Plugin]]:
    return [*connectors.PLUGINS, *converters.PLUGINS, *transforms.PLUGINS]


@cache
def _installed() -> list[type[Plugin]]:
    from importlib.metadata import entry_points  # slow to import, and tasks rarely need it

    plugins = []
    for entry in entry_points(group=ENTRY_POINTS):
        try:
            loaded = entry.load()
        except Exception as error:  # noqa: BLE001  # one broken package must not stop the worker
            _log.error("The plugin %s can't be imported: %s", entry.value, explain(error))
            continue
        name = entry.value.replace(":", ".")
        plugins.append(_as_transformation(name, loaded) if isfunction(loaded) else loaded)
    return plugins


def _of_kind(candidates: Sequence[Any], kind: Callable[..., Kind]) -> list[type[Kind]]:
    classes: list[Any] = [candidate for candidate in candidates if isinstance(candidate, type)]
    return [plugin for plugin in classes if kind in plugin.__mro__ and not isabstract(plugin)]


def _names(plugin: type[Plugin]) -> set[str]:
    """Return a plugin's full names and its aliases.

    As in Kafka, the aliases are the simple class name, both with and without its suffix.
    """
    return _aliases(plugin.class_name, f"{plugin.__module__}.{plugin.__qualname__}")


@cache
def _aliases(class_name: str, python_name: str) -> set[str]:
    simple = class_name.rpartition(".")[2]
    short = re.sub("(Connector|Converter|Transformation|Predicate)$", "", simple)
    return {class_name, python_name, simple, short}


def _as_transformation(name: str, function: Callable[[Record], Record | None]) -> type[Transformation]:
    if iscoroutinefunction(function):
        raise UnknownPlugin(f"The transformation {name} must be a plain function, without `async`.")
    described = {"class_name": name, "__module__": function.__module__, "__doc__": function.__doc__}
    return type(function.__name__, (Transformation,), {**described, "apply": staticmethod(function)})
