"""Masks a connector's secrets in responses and logs, and restores them from `[hidden]` in requests.

A value is only shown if its setting is declared and isn't a secret. Undeclared settings are masked, because
they may be passwords for a different version of the plugin.

Restoring `[hidden]` values lets a user change a connector without knowing its password.

To stop that user from sending the password to another host, a secret is only restored if the other settings
for its plugin or client stay the same. Changes to the common connector settings, to `topic`, and to numbers
other than ports are considered harmless.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache, cached_property, partial
from itertools import groupby
from typing import Final, NamedTuple, cast

from ottla.client.configuring.properties import SECRET_NAMES, is_client_setting
from ottla.config.config_exception import ConfigException
from ottla.config.foreign_secrets import SALT_MARK, without_salts
from ottla.config.settings import HIDDEN, KafkaType, Syntax, definitions
from ottla.connect.api.connector import Connector
from ottla.connect.api.converter import Converter
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.reporting_sink import ReportingSink
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.connector_config import CONVERTERS, SinkConfig, SourceConfig
from ottla.connect.config.plugins import Plugins, UnknownPlugin
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.config_state import Properties
from ottla.connect.tasks.clients import CLIENTS, is_connection_key
from ottla.connect.tasks.secret_parts import secret_parts

VARIABLE: Final = re.compile(r"\$\{[^{}:]+:[^{}]*\}")
_OVERRIDES: Final = tuple(f"{client}.override" for client in CLIENTS)
_CLIENT_PREFIXES: Final = (*(f"{prefix}." for prefix in _OVERRIDES), *ReportingSink.key_prefixes)
_CLIENT_SYNTAXES: Final[Mapping[str, Syntax]] = {
    "sasl.jaas.config": "JAAS",
    "sasl.oauthbearer.token.endpoint.url": "URL",
}
_PLAIN_OAUTH: Final = tuple(
    f"sasl.oauthbearer.{start}" for start in ("scope", "client.credentials.client.id", "assertion.")
)
"""The OAuth settings that are safe to show.

Clients accept any key under `sasl.oauthbearer.`, and the unlisted keys may hold secrets, as they do in
librdkafka.
"""
_NUMBERS: Final = ("SHORT", "INT", "LONG", "DOUBLE")
_SCRUBBED_LENGTH_MIN: Final = 4
"""The minimum length for a secret to be scrubbed from messages.

Shorter secrets would match parts of ordinary words.
"""


class _Declaration(NamedTuple):
    """The type and syntax that a plugin or client declares for a setting."""

    type: KafkaType
    syntax: Syntax | None = None


class Secrets:
    """Identifies, masks and restores the secrets in one connector's properties."""

    def __init__(self, properties: Properties, plugins: Plugins) -> None:
        self._properties = properties
        self._plugins = plugins

    def is_secret(self, key: str, text: str) -> bool:
        """Return whether a value must be hidden. A variable such as `${file:PATH:KEY}` stays visible."""
        if not text.strip() or VARIABLE.fullmatch(text.strip()):
            return False

        declared = self._declaration(key)
        if declared is None:
            return text.strip().lower() not in ("true", "false")
        if declared.type == "PASSWORD" or declared.syntax is None:
            return declared.type == "PASSWORD"

        # Substitute a digit for each variable, so that a password that is just a variable can be recognized.
        # Trying two digits keeps a literal "1" from passing as a variable.
        return any(set(secret_parts(declared.syntax, VARIABLE.sub(digit, text))) - {digit} for digit in "12")

    def values(self) -> Iterator[str]:
        """Yield the secrets that a message could quote.

        Undeclared settings are skipped, because they never reach a plugin.
        """
        yield from (key.partition(SALT_MARK)[2] for key in self._salted)
        for key, text in self._secrets.items():
            if (declared := self._declaration(key)) is not None:
                yield text
                yield from secret_parts(declared.syntax or "URL", text)

    def changed_keys(self, given: Properties) -> list[str]:
        """Return the display names of the settings whose values differ in `given`."""
        shown = self._salted | without_salts(given)
        changed = (key for key in {*self._properties, *given} if given.get(key) != self._properties.get(key))
        return sorted({shown.get(key, key) for key in changed})

    def masked_key(self, key: str) -> str:
        """Return a setting's name with any salt masked."""
        return self._salted.get(key, key)

    def redacted(self) -> dict[str, str]:
        return {
            self.masked_key(key): HIDDEN if key in self._secrets else text
            for key, text in self._properties.items()
        }

    def redact_task(self, task: Properties) -> dict[str, str]:
        """Hide the secrets in a task's properties, including secrets that the connector copied there."""
        redacted = self.redacted()

        def redact(key: str, text: str) -> str:
            if text == self._properties.get(key):
                return redacted[self.masked_key(key)]
            if self._declaration(key) and self.is_secret(key, text):
                return HIDDEN
            return self.scrub(text)

        return {self.masked_key(key): redact(key, text) for key, text in task.items()}

    def scrub(self, text: str) -> str:
        """Return a message with any secrets masked."""
        return _replace(_replacements(self.values()), text)

    def restore(self, given: Properties) -> dict[str, str]:
        """Replace each `[hidden]` in the new properties with the stored secret. Raises ConfigException."""
        kept = [key for key, text in given.items() if text.strip() == HIDDEN]
        for key in kept:
            if key not in self._secrets:
                raise ConfigException(
                    f"{key} is {HIDDEN}, but the connector has no such secret. Provide its value."
                )

        restored = {**given, **{key: self._secrets[key] for key in kept}}
        stored_keys = {shown: key for key, shown in self._salted.items()}
        for key in given:
            if key in stored_keys:
                columns = restored.pop(key)
                if stored_keys[key] not in given:
                    restored[stored_keys[key]] = columns
                    kept.append(key)
            elif SALT_MARK + HIDDEN in key:
                raise ConfigException(
                    f"{key} has a hidden salt, but the connector has no such secret. Provide the salt."
                )

        changed = {
            self._owner(key): self.masked_key(key)
            for key in {**self._properties, **restored}
            if restored.get(key) != self._properties.get(key) and not self._is_harmless(key)
        }
        for key in kept:
            if (other := changed.get(self._owner(key))) is not None and not self._stays_unread(key, restored):
                raise ConfigException(
                    f"{key} must be provided again, because {other} changed. A hidden secret is kept only "
                    "as long as the settings that it is used with stay the same."
                )
        return restored

    @cached_property
    def _secrets(self) -> dict[str, str]:
        return {key: text for key, text in self._properties.items() if self.is_secret(key, text)}

    @cached_property
    def _salted(self) -> dict[str, str]:
        return without_salts(self._properties)

    @cached_property
    def _classes(self) -> dict[str, type[Plugin]]:
        """The installed plugin classes by prefix, including those that `transforms` no longer lists."""
        classes = {}
        for key, name in self._properties.items():
            if (named := _named_plugin(key)) is not None and name.strip():
                with suppress(UnknownPlugin):
                    classes[named[1]] = self._plugins.find(named[0], name.strip())
        return classes

    @cached_property
    def _declarations(self) -> dict[str, _Declaration]:
        declarations = _declarations_of(SourceConfig) | _declarations_of(SinkConfig)
        for prefix, plugin in self._classes.items():
            own = _declarations_of(cast("type", plugin))
            if issubclass(plugin, Transformation):
                own = dict.fromkeys(("predicate", "negate"), _Declaration("STRING")) | own
            declarations |= {prefix + key: declared for key, declared in own.items()}
        return declarations

    @cached_property
    def _plain_prefixes(self) -> tuple[str, ...]:
        own = (prefix + start for prefix, plugin in self._classes.items() for start in plugin.key_prefixes)
        return ("topic.creation.", *own)

    def _declaration(self, key: str) -> _Declaration | None:
        if key in self._declarations:
            return self._declarations[key]
        if prefix := next(filter(key.startswith, _CLIENT_PREFIXES), None):
            name = key.removeprefix(prefix).replace("_", ".")
            declared = _Declaration(
                "PASSWORD" if name in SECRET_NAMES else "STRING", _CLIENT_SYNTAXES.get(name)
            )
            is_listed = name in SECRET_NAMES or name in _CLIENT_SYNTAXES or name.startswith(_PLAIN_OAUTH)
            return declared if is_listed or is_client_setting(name) else None

        is_plain = (
            key == "topic"
            or key.startswith(self._plain_prefixes)
            or key in self._salted
            or _named_plugin(key)
        )
        return _Declaration("STRING") if is_plain else None

    @cached_property
    def _prefixes(self) -> dict[int, set[str]]:
        """The prefixes grouped by length, shortest first, for fast lookups."""
        plugin_prefixes = [
            named[1].removesuffix(".") for key in self._properties if (named := _named_plugin(key))
        ]
        prefixes = sorted(filter(None, {*plugin_prefixes, *CONVERTERS, *_OVERRIDES}), key=len)
        return {length: set(group) for length, group in groupby(prefixes, len)}

    def _owner(self, key: str) -> str:
        """Return the prefix of the plugin or client that owns a setting, or "" for the connector."""
        ends = (length for length in self._prefixes if key[length : length + 1] in ("", "."))
        owner = next((key[:length] for length in ends if key[:length] in self._prefixes[length]), "")
        is_new_link = not owner and key.startswith(("transforms.", "predicates."))
        return key.partition(".")[0] if is_new_link else owner

    def _stays_unread(self, key: str, given: Properties) -> bool:
        """Return whether an installed plugin ignores a setting and `given` still uses the same plugins."""
        is_installed = f"{self._owner(key)}.".removeprefix(".") in self._classes
        are_same = all(given.get(name) == self._properties.get(name) for name in filter(_named_plugin, given))
        return is_installed and are_same and self._declaration(key) is None

    def _is_harmless(self, key: str) -> bool:
        owner = self._owner(key)
        if owner in _OVERRIDES:
            return not is_connection_key(key.removeprefix(f"{owner}."))
        if key in self._declarations and self._declarations[key].type in _NUMBERS:
            return "port" not in key.lower()
        is_common = key == "topic" or key in _declarations_of(SourceConfig) | _declarations_of(SinkConfig)
        return (is_common and _named_plugin(key) is None) or key.startswith("topic.creation.")


def scrubber(properties: Properties, worker: WorkerConfig) -> Callable[[str], str]:
    """Return a function that masks the secrets in a message.

    The function also replaces each resolved value with the variable that it came from.
    """
    replacements = _replacements(Secrets(properties, worker.plugins).values())
    with suppress(ConfigException):  # the connector can't resolve the values either
        replacements |= _replacements(Secrets(worker.resolve(properties), worker.plugins).values())
        for variable, value in _values(properties.values(), worker).items():
            replacements |= _replacements([value, *value.split(",")], variable)  # the value may be a list
    return partial(_replace, replacements)


def with_variables(
    parts: Iterable[Properties], properties: Properties, worker: WorkerConfig
) -> list[dict[str, str]]:
    """Return the task settings with resolved values replaced by their variables.

    Inside longer strings, only secrets are replaced, because the user name `admin` must not match the table
    name `admin_log`. Raises ConfigException.
    """
    resolved = worker.resolve(properties)
    secrets = Secrets(properties, worker.plugins)
    unresolved = {key: text for key, text in properties.items() if text != resolved[key]}
    whole = {
        resolved[key].strip(): text.strip()
        for key, text in unresolved.items()
        if len(resolved[key].strip()) >= _SCRUBBED_LENGTH_MIN
    }

    secret_texts = [text for key, text in unresolved.items() if secrets.is_secret(key, resolved[key])]
    inner = {
        value: variable  # keep whitespace, since resolving restores it
        for variable, value in _values(secret_texts, worker).items()
        if len(value.strip()) >= _SCRUBBED_LENGTH_MIN
    }

    def stored(key: str, text: str) -> str:
        if key in unresolved and text.strip() == resolved[key].strip():
            return unresolved[key]
        return whole.get(text) or _replace(inner, text)

    return [{key: stored(key, text) for key, text in part.items()} for part in parts]


def _values(texts: Iterable[str], worker: WorkerConfig) -> dict[str, str]:
    """Return the value of each variable in these strings. Raises ConfigException."""
    variables = list({variable for text in texts for variable in VARIABLE.findall(text)})
    values = worker.resolve({str(index): variable for index, variable in enumerate(variables)}).values()
    return dict(zip(variables, values, strict=True))


def _replacements(secrets: Iterable[str], shown: str = HIDDEN) -> dict[str, str]:
    parts = {secret.strip() for secret in secrets}
    parts |= {repr(part)[1:-1] for part in parts}  # the escaped form, in case a message quotes a dict
    return {part: shown for part in parts if len(part) >= _SCRUBBED_LENGTH_MIN}


def _replace(replacements: Mapping[str, str], text: str) -> str:
    """Replace all secrets in one pass, so that a variable whose name contains a secret stays intact."""
    present = sorted((secret for secret in replacements if secret in text), key=len, reverse=True)
    return (
        re.sub("|".join(map(re.escape, present)), lambda match: replacements[match[0]], text)
        if present
        else text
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
def _declarations_of(configurable: type) -> dict[str, _Declaration]:
    with suppress(ConfigException, NameError):  # such a class can't have passed validation
        return {
            key: _Declaration(definition.type, definition.syntax)
            for definition in definitions(configurable)
            for key in filter(None, (definition.key, definition.other_key))
        }
    return {}
