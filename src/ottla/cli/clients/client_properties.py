"""Parses client properties from files and command lines.

Properties that have no effect in Ottla are ignored, just as Kafka's clients ignore unknown properties.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from ottla.cli.clients.files import UnreadableFile, read_bytes
from ottla.client.configuring.security_properties import security_arguments
from ottla.client.core.settings import ClientSettings
from ottla.config.providers import resolve_variables
from ottla.config.text_files import InvalidFile
from ottla.server.config.definitions import ConfigKey

_ANY_INT = ("range", 0, None)
Definition = tuple[str, str | None, tuple[Any, ...] | None]
"""A property's type, default value and validator."""

_DEFINITIONS: Final[dict[str, Definition]] = {
    "request.timeout.ms": ("INT", "30000", _ANY_INT),
    "default.api.timeout.ms": ("INT", "60000", _ANY_INT),
    "retry.backoff.ms": ("LONG", "100", _ANY_INT),
    "retry.backoff.max.ms": ("LONG", "1000", _ANY_INT),
    "reconnect.backoff.ms": ("LONG", "50", _ANY_INT),
    "reconnect.backoff.max.ms": ("LONG", "1000", _ANY_INT),
    "socket.connection.setup.timeout.ms": ("LONG", "10000", None),
    "metadata.max.age.ms": ("LONG", "300000", _ANY_INT),
}


class ClientProperties:
    """Parsed client properties. Pass `definitions` to add properties specific to one type of client."""

    def __init__(
        self,
        given: Mapping[str, str],
        definitions: Mapping[str, Definition] | None = None,
    ) -> None:
        self.given = resolve_variables(given)
        self._definitions = {**_DEFINITIONS, **(definitions or {})}
        self._values = {name: self._parse(name) for name in self._definitions}
        self._security = security_arguments(self.given)

    def _parse(self, name: str) -> Any:
        type_, default, validator = self._definitions[name]
        key = ConfigKey(name, type_, default, "", validator, "")
        return key.parse(self.given[name]) if name in self.given else key.default_value()

    @property
    def names(self) -> set[str]:
        """The names of all known properties."""
        return set(self._definitions)

    def __getitem__(self, name: str) -> Any:
        return self._values[name]

    def settings(self, client_id: str) -> ClientSettings:
        """Return the settings that all clients share."""
        return ClientSettings(**self.arguments(client_id, _DEFINITIONS))

    def arguments(self, client_id: str, names: Iterable[str]) -> dict[str, Any]:
        """Return the named properties, the security settings and the client id as keyword arguments."""
        values = {name.replace(".", "_"): self[name] for name in names}
        return values | self._security | {"client_id": self.given.get("client.id", client_id)}


def read_properties(path: str) -> dict[str, str]:
    """Read a properties file, raising UnreadableFile if it can't be read or parsed."""
    from ottla.config.properties_file import parse_properties

    try:
        return parse_properties(read_bytes(path), path)
    except InvalidFile as error:
        raise UnreadableFile(path, error) from None


def key_values(arguments: list[str]) -> dict[str, str]:
    """Parse `key=value` arguments. An argument without `=` has an empty value."""
    pairs = (argument.partition("=") for argument in arguments)
    return {key: value for key, _, value in pairs}
