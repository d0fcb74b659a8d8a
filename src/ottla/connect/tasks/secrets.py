"""Hides the secrets of a connector in responses and logs, and keeps them when a client sends `[hidden]` back.

A user who may change a connector need not know its password.

So that this user can't send the password to another host, a secret is kept only while the other settings of
its plugin or client stay the same. Changes of the settings that all connectors have, of `topic`, and of
numbers other than ports are harmless.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import cache, cached_property, partial
from itertools import groupby
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.settings import HIDDEN, KafkaType, definitions
from ottla.connect.api.connector import Connector
from ottla.connect.api.converter import Converter
from ottla.connect.api.java_worker import JAVA_PACKAGES
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.connector_config import CONVERTERS, SinkConfig, SourceConfig
from ottla.connect.config.plugins import Plugins, UnknownPlugin
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.config_state import Properties
from ottla.connect.tasks.clients import CLIENTS, is_connection_key

_SECRET_KEY: Final = re.compile(
    r"(password|passwd|pwd|passphrase|secret|token|credentials?|jaas.config|user.info|authorization"
    r"|(api|access|secret|private|keystore|account).?key)$",
    re.IGNORECASE,
)
_SECRET_IN_VALUE: Final = re.compile(
    r"://[^/:]{0,256}:(.{1,1024})@"
    r"|(?:(?:password|pwd|secret|token|api.?key|[?&](?:key|sig|signature))\s{0,9}="
    r"|api.?key:|:\s?(?:Bearer|Basic) )"
    r"\s{0,9}[\"']?([^\s\"';&]+)",
    re.IGNORECASE,
)
"""The password in a URL, a connection string, an HTTP header or a JAAS line.

Users often do not escape the password in a URL, so it counts up to the last `@`.
"""
_SALT_MARK: Final = ".with.salt."
"""In the name of one of Debezium's masks, this precedes the salt."""
VARIABLE: Final = re.compile(r"\$\{[^{}:]+:[^{}]*\}")
_OVERRIDES: Final = tuple(f"{client}.override" for client in CLIENTS)
_NUMBERS: Final = ("SHORT", "INT", "LONG", "DOUBLE")
_SCRUBBED_LENGTH_MIN: Final = 4
"""The minimum length of a secret that is removed from messages.

A shorter secret would match parts of ordinary words.
"""


class Secrets:
    """The secrets in the properties of one connector."""

    def __init__(self, properties: Properties, plugins: Plugins) -> None:
        self._properties = properties
        self._plugins = plugins

    def is_secret(self, key: str, text: str) -> bool:
        """Return whether a value must be hidden. A variable such as `${file:PATH:KEY}` stays visible."""
        if not text.strip() or VARIABLE.fullmatch(text.strip()):
            return False
        if (
            self._types.get(key) == "PASSWORD"
            or _SECRET_KEY.search(key[-32:])
            or self._is_of_missing_plugin(key)
        ):
            return True
        return any(not password.startswith("${") for password in _passwords_in(text))

    def values(self) -> Iterable[str]:
        salts = [key.partition(_SALT_MARK)[2] for key in self._salted]
        return [*self._secrets.values(), *salts]

    def shown_key(self, key: str) -> str:
        """Return the name of a setting without the salt in it."""
        return self._salted.get(key, key)

    def redacted(self) -> dict[str, str]:
        return {
            self.shown_key(key): HIDDEN if key in self._secrets else text
            for key, text in self._properties.items()
        }

    def redact_task(self, task: Properties) -> dict[str, str]:
        """Hide the secrets in a task's properties, including secrets that the connector copied there."""
        redacted = self.redacted()
        return {
            self.shown_key(key): redacted[self.shown_key(key)]
            if text == self._properties.get(key)
            else HIDDEN
            if self.is_secret(key, text)
            else self.scrub(text)
            for key, text in task.items()
        }

    def scrub(self, text: str) -> str:
        """Return a message without the secrets that it quotes."""
        return _replace(_replacements(self.values()), text)

    def restore(self, given: Properties) -> dict[str, str]:
        """Return new properties with the stored secrets instead of `[hidden]`. Raises ConfigException."""
        kept = [key for key, text in given.items() if text.strip() == HIDDEN]
        for key in kept:
            if key not in self._secrets:
                raise ConfigException(
                    f"{key} is {HIDDEN}, but the connector has no such secret. Give its value."
                )
        restored = {**given, **{key: self._secrets[key] for key in kept}}
        stored_keys = {shown: key for key, shown in self._salted.items()}
        for key in given:
            if key in stored_keys:
                columns = restored.pop(key)
                if stored_keys[key] not in given:
                    restored[stored_keys[key]] = columns
                    kept.append(key)
            elif _SALT_MARK + HIDDEN in key:
                raise ConfigException(
                    f"{key} has a hidden salt, but the connector has no such secret. Give it."
                )
        changed = {
            self._owner(key): self.shown_key(key)
            for key in {**self._properties, **restored}
            if restored.get(key) != self._properties.get(key) and not self._is_harmless(key)
        }
        for key in kept:
            if (other := changed.get(self._owner(key))) is not None:
                raise ConfigException(
                    f"{key} must be given again, because {other} changes. A hidden secret stays only while "
                    "the settings that it is used with stay the same."
                )
        return restored

    @cached_property
    def _secrets(self) -> dict[str, str]:
        return {key: text for key, text in self._properties.items() if self.is_secret(key, text)}

    @cached_property
    def _salted(self) -> dict[str, str]:
        """For each setting with a salt in its name, the name to show. A number keeps these names apart."""
        keys = sorted(key for key in self._properties if _SALT_MARK in key and HIDDEN not in key)
        return {
            key: f"{key.partition(_SALT_MARK)[0]}{_SALT_MARK}{HIDDEN}{at or ''}"
            for at, key in enumerate(keys)
        }

    @cached_property
    def _classes(self) -> dict[str, type | None]:
        """All plugin classes by prefix, even if `transforms` no longer lists them.

        The class is None if the plugin is missing.
        """
        classes: dict[str, type | None] = {}
        for key, name in self._properties.items():
            if (found := _named_plugin(key)) is not None and name.strip():
                try:
                    classes[found[1]] = self._plugins.find(found[0], name.strip())
                except UnknownPlugin:
                    if not name.strip().startswith(JAVA_PACKAGES):  # users need to see these to migrate
                        classes[found[1]] = None
        return classes

    @cached_property
    def _types(self) -> dict[str, KafkaType]:
        found = [
            (prefix, _types_of(plugin)) for prefix, plugin in self._classes.items() if plugin is not None
        ]
        return {prefix + key: kind for prefix, types in found for key, kind in types.items()}

    def _is_of_missing_plugin(self, key: str) -> bool:
        """Return whether a setting belongs to a missing plugin, and so could be a `Secret`."""
        prefix = f"{self._owner(key)}.".removeprefix(".")
        is_missing = prefix in self._classes and self._classes[prefix] is None
        return is_missing and _named_plugin(key) is None and not self._is_harmless(key)

    @cached_property
    def _prefixes(self) -> dict[int, set[str]]:
        """The prefixes grouped by length, shortest first, for fast lookups."""
        found = [named[1].removesuffix(".") for key in self._properties if (named := _named_plugin(key))]
        prefixes = sorted(filter(None, {*found, *CONVERTERS, *_OVERRIDES}), key=len)
        return {length: set(group) for length, group in groupby(prefixes, len)}

    def _owner(self, key: str) -> str:
        """Return the prefix of the plugin or client that owns a setting, or "" for the connector."""
        ends = (at for at in self._prefixes if key[at : at + 1] in ("", "."))
        found = next((key[:at] for at in ends if key[:at] in self._prefixes[at]), "")
        is_new_link = not found and key.startswith(("transforms.", "predicates."))
        return key.partition(".")[0] if is_new_link else found

    def _is_harmless(self, key: str) -> bool:
        owner = self._owner(key)
        if owner in _OVERRIDES:
            return not is_connection_key(key.removeprefix(f"{owner}."))
        if self._types.get(key) in _NUMBERS:
            return "port" not in key.lower()
        is_common = key == "topic" or key in _types_of(SourceConfig) or key in _types_of(SinkConfig)
        return (is_common and _named_plugin(key) is None) or key.startswith("topic.creation.")


def scrubber(properties: Properties, worker: WorkerConfig) -> Callable[[str], str]:
    """Return a function that hides secrets in a message, and shows variables instead of their values."""
    replacements = _replacements(Secrets(properties, worker.plugins).values())
    with suppress(ConfigException):  # the connector then gets no values either
        for variable, value in _values(properties.values(), worker).items():
            replacements |= _replacements([value, *value.split(",")], variable)  # it may be a list
    return partial(_replace, replacements)


def with_variables(
    parts: Iterable[Properties], properties: Properties, worker: WorkerConfig
) -> list[dict[str, str]]:
    """Return the task settings with resolved values replaced by their variables.

    Only secrets are replaced inside longer strings: the user `admin` must not match the table `admin_log`.
    Raises ConfigException.
    """
    resolved = worker.resolve(properties)
    secrets = Secrets(properties, worker.plugins)
    given = {key: text for key, text in properties.items() if text != resolved[key]}
    whole = {
        resolved[key].strip(): text.strip()
        for key, text in given.items()
        if len(resolved[key].strip()) >= _SCRUBBED_LENGTH_MIN
    }
    of_secrets = [text for key, text in given.items() if secrets.is_secret(key, resolved[key])]
    inner = {
        value: variable  # with its white space, which the task would get back
        for variable, value in _values(of_secrets, worker).items()
        if len(value.strip()) >= _SCRUBBED_LENGTH_MIN
    }

    def stored(key: str, text: str) -> str:
        if key in given and text.strip() == resolved[key].strip():
            return given[key]
        return whole.get(text) or _replace(inner, text)

    return [{key: stored(key, text) for key, text in part.items()} for part in parts]


def _values(texts: Iterable[str], worker: WorkerConfig) -> dict[str, str]:
    """Return the value of each variable in these strings. Raises ConfigException."""
    variables = list({variable for text in texts for variable in VARIABLE.findall(text)})
    values = worker.resolve({str(at): variable for at, variable in enumerate(variables)}).values()
    return dict(zip(variables, values, strict=True))


def _replacements(secrets: Iterable[str], shown: str = HIDDEN) -> dict[str, str]:
    parts = {part for secret in secrets for part in (secret.strip(), *_passwords_in(secret))}
    return {part: shown for part in parts if len(part) >= _SCRUBBED_LENGTH_MIN}


def _replace(replacements: Mapping[str, str], text: str) -> str:
    """Replace in one pass, so that a variable stays whole if a secret is a part of its name."""
    found = sorted((secret for secret in replacements if secret in text), key=len, reverse=True)
    return (
        re.sub("|".join(map(re.escape, found)), lambda match: replacements[match[0]], text) if found else text
    )


def _named_plugin(key: str) -> tuple[Callable[..., Plugin], str] | None:
    """Return the kind of plugin that a setting names, and the prefix of that plugin's settings."""
    if key == "connector.class":
        return Connector, ""
    if key in CONVERTERS:
        return Converter, f"{key}."
    for start, kind in (("transforms.", Transformation), ("predicates.", Predicate)):
        if key.startswith(start) and key.endswith(".type"):
            return kind, key.removesuffix("type")
    return None


@cache
def _types_of(configurable: type) -> dict[str, KafkaType]:
    with suppress(ConfigException, NameError):  # such a class has never passed validation
        return {definition.key: definition.type for definition in definitions(configurable)}
    return {}


def _passwords_in(text: str) -> list[str]:
    return [found[1] or found[2] for found in _SECRET_IN_VALUE.finditer(text)]
