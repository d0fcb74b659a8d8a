"""Generate docs/connect/reference.md and docs/connect/settings.md from the `ottla.connect` classes."""

import inspect
from collections.abc import Iterator
from typing import Any, Final

from ottla import connect, testing
from ottla.config.config_exception import format_java_value
from ottla.config.settings import Definition, definitions, documentation
from ottla.connect.api.connector import Connector, SinkExtras
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.task import ConnectorTask, SinkTaskExtras
from ottla.connect.config.connector_config import ConnectorConfig, SinkConfig, SourceConfig
from ottla.connect.config.extras import EXTRAS
from ottla.connect.config.plugins import built_in
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.tasks.pipeline import Condition
from ottla.testing.connect.driver import Driver
from tools.docs.descriptions import describe_class, describe_function

_REFERENCE: Final = """\
# Connect API reference

Import the names on this page from `ottla.connect`, and the test helpers from `ottla.testing`.
[Write a connector](writing-connectors.md) shows how to use them. A method that can return an
`Awaitable` can be defined with either `async def` or `def`.
"""
_SETTINGS: Final = """\
# Connect settings

Settings for workers, connectors, converters and transformations. [Run Connect](workers.md) explains them.
"""
_WITH_BASES: Final[dict[type, list[type]]] = {
    connect.Source: [Plugin, Connector],
    connect.SourceTask: [ConnectorTask],
    connect.Record: [SinkExtras, SinkTaskExtras],
}
"""Unexported classes to document, keyed by the exported class that they should precede."""
_FOR_TESTS: Final = {
    testing.SourceDriver: ("__init__", "read", "poll", "restart", "close"),
    testing.SinkDriver: ("__init__", "write", "commit", "restart", "close"),
}
_ORDER: Final = (
    "Source SourceTask SinkTask Sink Record SourceRecord SinkRecord Header Schema Type setting Secret"
)


def connect_reference_page() -> str:
    """Return the text of docs/connect/reference.md."""
    parts = [_REFERENCE]
    for name in dict.fromkeys([*_ORDER.split(), *connect.__all__]):
        exported = getattr(connect, name)
        if isinstance(exported, type):
            for class_ in [*_WITH_BASES.get(exported, []), exported]:
                parts += describe_class(class_, "##", members=_documented(class_), has_constructor=False)
        elif callable(exported):
            parts += describe_function(name, exported, "##")
        else:
            parts.append(f"## {name}\n\nThe `Schema` of the logical type `{exported.name}`.\n")

    for driver, names in _FOR_TESTS.items():
        members = {name: vars(driver).get(name) or vars(Driver)[name] for name in names}
        parts += describe_class(driver, "##", members=members)
    for check in (testing.check_source, testing.check_sink):
        parts += describe_function(check.__name__, check, "##")

    return "\n".join(parts)


def connect_settings_page() -> str:
    """Return the text of docs/connect/settings.md."""
    plugins = [*built_in(), *(each.load() for each in EXTRAS)]
    parts = [_SETTINGS, "## Workers\n", _table(WorkerConfig)]
    parts += ["### Distributed workers\n", _table(DistributedConfig, WorkerConfig)]
    parts += ["## All connectors\n", _table(ConnectorConfig)]
    parts += ["### All sources\n", _table(SourceConfig, ConnectorConfig)]
    parts += ["### All sinks\n", _table(SinkConfig, ConnectorConfig)]

    parts += [
        "## Connectors\n",
        *_plugins(plugins, Connector),
        "## Converters\n",
        *_plugins(plugins, connect.Converter),
    ]
    parts += ["## Transformations and predicates\n", "Each transformation also accepts these settings:\n"]
    return "\n".join(
        [*parts, _table(Condition), *_plugins(plugins, connect.Transformation, connect.Predicate)]
    )


def _documented(class_: type) -> dict[str, Any]:
    members = {name: each for name, each in vars(class_).items() if not name.startswith("_")}
    functions = {
        name: each for name, each in members.items() if isinstance(each, property) or inspect.isfunction(each)
    }
    return {name: each for name, each in functions.items() if inspect.getdoc(each)}


def _plugins(plugins: list[type[Plugin]], *kinds: type) -> Iterator[str]:
    """Yield a section for each plugin. A plugin's key and value variants share one section."""
    by_name: dict[str, list[type[Plugin]]] = {}
    for plugin in (each for each in plugins if issubclass(each, kinds)):
        name = plugin.class_name.rpartition(".")[2].partition("$")[0].removesuffix("Connector")
        by_name.setdefault(name, []).append(plugin)

    for name, variants in by_name.items():
        yield f"### {name}\n"
        yield ", ".join(f"`{each.class_name}`" for each in variants) + "\n"
        yield f"{inspect.getdoc(variants[0])}\n"
        if definitions(variants[0]):
            yield _table(variants[0])


def _table(class_: type, base: type | None = None) -> str:
    """Return a table of the class's settings, omitting those inherited unchanged from `base`."""
    inherited = () if base is None else definitions(base)
    texts = documentation(class_)
    rows = [_row(each, texts[each.attribute]) for each in definitions(class_) if each not in inherited]
    return "\n".join(["| Setting | Type | Default | Meaning |", "|---|---|---|---|", *rows, ""])


def _row(key: Definition, meaning: str) -> str:
    default = ",".join(key.default) if isinstance(key.default, list) else format_java_value(key.default)
    shown = "required" if key.is_required else "none" if key.default is None else default and f"`{default}`"
    meaning += f" Also accepted as `{key.other_key}`." if key.other_key else ""
    kind = ", ".join(f"`{each}`" for each in key.choices) or key.type.lower()
    return (
        "| " + " | ".join(cell.replace("|", "\\|") for cell in (f"`{key.key}`", kind, shown, meaning)) + " |"
    )
