"""Validates a connector's configuration. This runs plugin code, so it happens in a child process.

Each setting is first checked on its own, so that the user sees all of the mistakes at once. If there are no
mistakes, a task is created but never run. This ensures that validation rejects exactly what a task would
reject.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import MISSING, dataclass, field
from pathlib import Path
from typing import Any, Final

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.key_rules import warn_of_ignored
from ottla.config.settings import HIDDEN, Definition
from ottla.connect.api.connector import Connector, Sink, Source
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import explain
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.connector_config import CONVERTERS, SinkConfig, configure_connector
from ottla.connect.config.plugins import UnknownPlugin
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.core.config_state import Properties
from ottla.connect.core.source_offsets import Position, SourceOffset
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.herder.errors import BadRequest
from ottla.connect.rest.keys import Key, common_keys, keys_of
from ottla.connect.tasks.clients import CLIENTS, override_errors
from ottla.connect.tasks.connector_keys import classify_connector_keys
from ottla.connect.tasks.pipeline import Condition
from ottla.connect.tasks.runner import create_runner
from ottla.connect.tasks.secrets import Secrets, scrubber
from ottla.connect.tasks.sink.runner import subscription

_OVERRIDES: Final = tuple(f"{client}.override." for client in CLIENTS)
_CLASS: Final = "connector.class"
_NAME_LENGTH_MAX: Final = 500
"""The maximum length of a connector name.

A longer name, once percent-encoded, may not fit into the URL that deletes the connector.
"""
_WORD: Final = re.compile(r"\w+(?:[.-]\w+)*")


@dataclass
class _Entry:
    """The validation result for one setting, like Kafka's `ConfigInfo`."""

    key: Key | None
    value: Any = None
    errors: list[str] = field(default_factory=list)
    recommended: Sequence[str] = ()


async def validate(
    worker: WorkerConfig, given: Properties, nulls: Sequence[str]
) -> dict[str, Any] | BadRequest:
    """Validate a configuration, returning Kafka's `ConfigInfos`, or an error if the class is unknown.

    `nulls` lists the settings whose value is null.
    """
    try:
        properties = worker.resolve(given)
    except ConfigException as error:
        return BadRequest(str(error))

    if _CLASS not in properties:
        shown = ", ".join(f"{key}={text}" for key, text in Secrets(given, worker.plugins).redacted().items())
        return BadRequest(f"Connector config {{{shown}}} contains no connector type")

    try:
        connector = worker.plugins.find(Connector, properties[_CLASS].strip())
    except UnknownPlugin as error:
        worker.plugins.import_extras()
        available = ", ".join(plugin.class_name for plugin in worker.plugins.all(Connector))
        reason = str(error).replace(properties[_CLASS].strip() or given[_CLASS], given[_CLASS])
        return BadRequest(
            f"Failed to find any class that implements Connector and which name matches {given[_CLASS]}, "
            f"available connectors are: {available}. {reason} Your own connectors must be in plugin.path."
        )

    validation = _Validation(worker, given, properties)
    validation.check(connector, nulls)
    return validation.describe()


class _Validation:
    def __init__(self, worker: WorkerConfig, given: Properties, properties: Properties) -> None:
        """Start a validation. `properties` holds the `given` settings with their variables resolved."""
        self._worker = worker
        self._given = given
        self._properties = properties
        self._secrets = Secrets(given, worker.plugins)
        self._scrub = scrubber(given, worker)
        self._entries: dict[str, _Entry] = {}

    def check(self, connector: type[Connector], nulls: Sequence[str]) -> None:
        self._check_keys(common_keys(connector))
        self._check_name()
        self._check_chain("transforms", Transformation)
        self._check_chain("predicates", Predicate)
        self._check_keys(keys_of(connector))
        for name in CONVERTERS:
            self._check_converter(name)

        for name in self._given:
            if name.startswith(_OVERRIDES):
                self._entries[name] = _Entry(None, self._given[name])
        for name, reason in override_errors(self._properties, self._worker).items():
            self._refuse(name, reason)
        for name in nulls:
            self._refuse(name, "Null value can not be supplied as the configuration value.")

        if issubclass(connector, Sink):
            self._check_sink()
        if issubclass(connector, Source):
            self._check_source(connector)

        refusals, ignored_keys = classify_connector_keys(connector, self._properties, self._worker.plugins)
        for name, reason in refusals.items():
            self._refuse(name, reason)

        if not any(entry.errors for entry in self._entries.values()):
            self._check_task(ignored_keys)

    def describe(self) -> dict[str, Any]:
        entries = self._entries.values()
        return {
            "name": self._given[_CLASS],
            "error_count": sum(len(entry.errors) for entry in entries),
            "groups": list({entry.key.group: None for entry in entries if entry.key and entry.key.group}),
            "configs": [self._describe(name, entry) for name, entry in self._entries.items()],
        }

    def _describe(self, name: str, entry: _Entry) -> dict[str, Any]:
        """Describe one setting without revealing secrets or the values of variables."""
        given = self._given.get(name, "")
        resolved = self._properties.get(name, "")
        shown = entry.key.text_of(entry.value) if entry.key else entry.value
        errors = entry.errors

        is_secret = self._secrets.is_secret(name, given)
        if is_secret or given != resolved:
            shown = HIDDEN if is_secret else given
        if (is_secret and entry.key) or given != resolved:
            assert shown is not None, "it was replaced above"
            # Only scrub the text around the value, so that variable names stay intact.
            texts = [error.replace(resolved.strip() or shown, shown).split(shown) for error in errors]
            errors = [shown.join(map(self._scrub, parts)) for parts in texts]
        if (shown_name := self._secrets.masked_key(name)) != name:
            errors = list(map(self._scrub, errors))

        value = {"name": shown_name, "value": shown, "recommended_values": list(entry.recommended)}
        return {
            "definition": entry.key and entry.key.describe(),
            "value": {**value, "errors": errors, "visible": True},
        }

    def _refuse(self, name: str, reason: str) -> None:
        self._entries.setdefault(name, _Entry(None)).errors.append(reason)

    def _check_keys(self, keys: Sequence[Key]) -> None:
        for declared in keys:
            key = declared._replace(definition=declared.definition.with_key_in_use(self._properties))
            text = self._properties.get(key.name)
            entry = self._entries[key.name] = _Entry(key, recommended=key.definition.choices)
            try:
                entry.value = key.definition.parse(text)
                if isinstance(entry.value, Path) and not self._worker.allows(entry.value):
                    raise invalid(
                        key.name,
                        text,
                        "The worker does not allow this path. Add its directory to allowed.paths",
                    )
            except ConfigException as error:
                entry.value = text
                entry.errors.append(str(error))

    def _check_name(self) -> None:
        name = self._entries["name"].value
        if name == "":
            self._refuse("name", str(invalid("name", name, "String may not be empty")))
        elif len(name or "") > _NAME_LENGTH_MAX:
            self._refuse("name", f"The name is longer than {_NAME_LENGTH_MAX} characters.")
        elif codes := [
            str(ord(character))
            for character in name or ""
            if character < " " or "\x7f" <= character <= "\x9f"
        ]:
            text = "String may not contain control sequences but had the following ASCII chars: "
            self._refuse("name", str(invalid("name", name, text + ", ".join(codes))))
        elif name in (".", ".."):
            self._refuse("name", str(invalid("name", name, "This name can't be used in a URL")))
        elif name is not None and name != self._properties["name"]:  # would reuse the offsets of `name`
            self._refuse("name", "The name must not start or end with a space.")

    def _check_chain(self, name: str, kind: Callable[..., Plugin]) -> None:
        """Check `transforms` or `predicates`, including the settings for each alias."""
        for alias in dict.fromkeys(self._entries[name].value):
            prefix = f"{name}.{alias}."
            group = f"{name.title()}: {alias}"
            if self._given[name] != self._properties[name] and f"{prefix}type" not in self._given:
                self._refuse(name, f"The variable lists an alias that has no {name}.NAME.type setting.")
                continue

            definition = Definition(
                attribute="type", annotation=str, key=f"{prefix}type", type="CLASS", default=MISSING
            )
            self._check_keys([Key(definition, f"The class of {alias}.", group, order=0)])
            if (plugin := self._find(definition.key, kind)) is not None:
                condition = keys_of(Condition, prefix, group) if kind is Transformation else []
                self._check_keys([*keys_of(plugin, prefix, group), *condition])

    def _check_converter(self, name: str) -> None:
        entry = self._entries[name]
        entry.value = entry.value or getattr(self._worker, name.replace(".", "_"))
        plugin = self._find(name, Converter)
        if plugin is not None and self._properties.get(name, "").strip():
            keys = keys_of(plugin, f"{name}.")
            self._check_keys([key for key in keys if key.name != f"{name}.converter.type"])

    def _find(self, name: str, kind: Callable[..., Plugin]) -> type[Plugin] | None:
        entry = self._entries[name]
        entry.recommended = [plugin.class_name for plugin in self._worker.plugins.all(kind)]
        if not entry.value:
            if not entry.errors:
                self._refuse(name, str(invalid(name, "", "String may not be empty")))
            return None

        try:
            return self._worker.plugins.find(kind, entry.value)
        except UnknownPlugin as error:
            self._refuse(name, str(invalid(name, entry.value, str(error))))
            return None

    def _check_source(self, source: type[Source]) -> None:
        name = "exactly.once.support"
        if self._entries[name].value != "required":
            return
        if not self._worker.is_exactly_once:
            self._refuse(name, "This worker does not have exactly-once source support enabled.")
        if not source.can_resume_exactly:
            self._refuse(
                name, "The connector does not support exactly-once semantics with the provided configuration."
            )

    def _check_sink(self) -> None:
        names = ("topics", "topics.regex", "errors.deadletterqueue.topic.name")
        settings = {name: self._properties.get(name, "") for name in (*names, "name", _CLASS)}
        try:
            subscription(SinkConfig.from_properties(settings))
        except ConfigException as error:
            for name in [name for name in names[:2] if settings[name].strip()] or names[:2]:
                self._refuse(name, str(error))

        if isinstance(self._worker, DistributedConfig):
            group = self._worker.group_id
            default_key = "consumer.override.group.id"
            override = next(
                (key for key in reversed([*self._given]) if key.replace("_", ".") == default_key), default_key
            )
            conflict = f"conflicts with Connect worker group {group}"
            if self._properties.get(override, "").strip() == group:
                self._refuse(override, f"Consumer group {group} {conflict}")
            elif override not in self._properties and f"connect-{settings['name']}" == group:
                self._refuse("name", f"Consumer group for sink connector named {settings['name']} {conflict}")

    def _check_task(self, ignored_keys: list[str]) -> None:
        try:
            create_runner(
                TaskSpec(TaskId(self._given["name"], 0), 1, self._given), self._worker, _NoOffsets()
            )
            unused = configure_connector(self._given, self._worker).connector.unused_settings()
            warn_of_ignored(f"The connector {self._given['name']}", [*ignored_keys, *unused])
        except Exception as error:  # noqa: BLE001  # plugin code can raise anything
            reason = self._scrub(explain(error))
            for name, text in self._given.items():
                if text != (resolved := self._properties[name].strip()) != text.strip() and resolved:
                    reason = reason.replace(resolved, text)
            self._refuse(self._key_of(error, reason), reason)

    def _key_of(self, error: Exception, reason: str) -> str:
        """Return the setting that an error should be reported against.

        The setting is the error's `key`, if the error has one. Otherwise, it is the first setting that the
        error's message mentions, falling back to `connector.class`.
        """
        if isinstance(error, ConfigException) and error.key is not None:
            return error.key

        words = _WORD.findall(reason) or [""]
        if f"{words[0]}.type" in self._entries:
            return f"{words[0]}.type"
        known = {*self._entries, *self._given} - {"name"}
        candidates = (prefix + word for word in words for prefix in ("", f"{words[0]}.", *_OVERRIDES))
        return next((candidate for candidate in candidates if candidate in known), _CLASS)


class _NoOffsets:
    """A placeholder offset storage for a task that never runs."""

    async def load(self) -> list[SourceOffset]:
        return []

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        raise AssertionError("the task never runs")

    async def load_mark(self, topic: str) -> Position | None:
        raise AssertionError("the task never runs")

    async def store_mark(self, topic: str, mark: Position) -> None:
        raise AssertionError("the task never runs")
