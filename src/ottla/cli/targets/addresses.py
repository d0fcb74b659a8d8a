"""Resolves the addresses of the brokers, the schema registry and Connect, for all of Ottla's commands.

Each address is taken from its command-line option, the `--command-config` file or its environment variable,
in that order. The localhost defaults apply only if no other address is given, so that a command never mixes
two installations. HTTP services have no default if there is a login, because any user of the machine could
be listening on their ports.

`OTTLA_COMMAND_CONFIG` names a default file. Because it is easy to forget that the variable is set, the
credentials in the default file are only sent to the addresses listed in that same file.
"""

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from typing import Any, Final, NamedTuple

import click

from ottla.cli.clients.files import UnreadableFile
from ottla.cli.clients.logins import has_login
from ottla.cli.terminal.options import Callback, ConnectionOption
from ottla.client.configuring.properties import environment_properties, without_other_services
from ottla.config.config_exception import ConfigException
from ottla.config.providers import resolve_variables
from ottla.host.health_socket import is_in_container

NONE: Final = "none"
"""A special address that disables a service."""
DEFAULT_FILE_VARIABLE: Final = "OTTLA_COMMAND_CONFIG"


class Service(NamedTuple):
    """The option, property and environment variable that set a service's address."""

    title: str
    description: str
    flag: str
    key: str
    variable: str
    local: str

    @property
    def parameter(self) -> str:
        return self.flag.removeprefix("--").replace("-", "_")

    def option(self, callback: Callback) -> Callback:
        """Add the service's option to a command."""
        text = (
            f"{self.description}. If omitted, it is read from {self.key} in the --command-config file, "
            f"then from ${self.variable}. Defaults to {self.local}, but only if you haven't set an address "
            f"for any other service{'' if self is BROKERS else ', and have no login'}."
        )
        if self is BROKERS:
            return click.option("-b", self.flag, cls=ConnectionOption, metavar="LIST", help=text)(callback)
        return click.option(self.flag, cls=ConnectionOption, metavar="URL", help=text)(callback)

    def is_elsewhere(self, address: str) -> bool:
        """Return whether an address points to an installation other than the local default."""
        plain = address.removeprefix("http://").removesuffix("/").replace("127.0.0.1:", "localhost:")
        return plain not in (self.local, NONE)


BROKERS: Final = Service(
    title="Cluster",
    description="A comma-separated list of brokers (HOST:PORT)",
    flag="--bootstrap-server",
    key="bootstrap.servers",
    variable="KAFKA_BOOTSTRAP_SERVERS",
    local="localhost:9092",
)
REGISTRY: Final = Service(
    title="Schema registry",
    description="The schema registry URL",
    flag="--registry",
    key="schema.registry.url",
    variable="SCHEMA_REGISTRY_URL",
    local="localhost:8081",
)
CONNECT: Final = Service(
    title="Connect worker",
    description="The Connect worker URL",
    flag="--connect",
    key="connect.url",
    variable="CONNECT_URL",
    local="localhost:8083",
)
_SERVICES: Final = (BROKERS, REGISTRY, CONNECT)


@dataclass(frozen=True, slots=True)
class TargetCluster:
    """The cluster that a command operates on, including its schema registry and Connect worker."""

    _named: Mapping[Service, str]
    _properties: Mapping[str, str] = field(repr=False)
    command_config: str | None
    has_login: bool
    """Whether there are credentials that an HTTP service could receive."""

    @property
    def is_local_default(self) -> bool:
        return not any(service.is_elsewhere(address) for service, address in self._named.items())

    def names(self, service: Service) -> bool:
        """Return whether the user has specified an address for a service."""
        return self._named.get(service, NONE) != NONE

    @property
    def bootstrap(self) -> str:
        return self.address(BROKERS)

    def find(self, service: Service) -> str | None:
        """Return a service's broker list or URL, or None if the command must not use that service."""
        has_default = self.is_local_default and (service is BROKERS or not self.has_login)
        address = self._named.get(service) or (self._local(service) if has_default else NONE)
        if address == NONE:
            return None
        return address if service is BROKERS or "://" in address else f"http://{address}"

    def _local(self, service: Service) -> str:
        """Return a service's local default. In a broker's container, prefer the inter-broker listener."""
        is_plaintext = self._properties.get("security.protocol", "PLAINTEXT").upper() == "PLAINTEXT"
        if not (service is BROKERS and is_plaintext and is_in_container()):
            return service.local

        # Imported lazily, because it is slow to load.
        from ottla.cli.targets.container_node import inter_broker_address

        try:
            return inter_broker_address() or service.local
        except ConfigException as error:
            raise click.UsageError(
                f"Add {service.flag}, because this node's listeners are unknown: {error.sentence}"
            ) from None

    def address(self, service: Service) -> str:
        """Return the address of a required service, raising UsageError if the service has no address."""
        if (address := self.find(service)) is not None:
            return address

        raise click.UsageError(
            self.explain_withheld_default(service)
            or f"The default {service.local} applies only if no other address is specified. Specify this "
            f"one too: {self.describe_how_to_name(service)}."
        )

    def explain_withheld_default(self, service: Service) -> str:
        """Return what to do if the login has disabled a service's default address, or an empty string."""
        if service in self._named or not self.is_local_default or self.find(service) is not None:
            return ""
        return (
            "A login is never sent to a default address. To specify the address, "
            f"{self.describe_how_to_name(service)}."
        )

    def describe_how_to_name(self, service: Service) -> str:
        """Return the line or the option that gives a service an address, as part of a sentence."""
        example = service.local if service is BROKERS else f"http://{service.local}"
        if self.command_config is None:
            return f"add an option such as {service.flag} {example}, or set {service.variable}"
        return f"add a line such as {service.key}={example} to {self.command_config}"

    def announce(self, service: Service = BROKERS) -> None:
        """Print the address of the service that the command is about to change."""
        click.echo(f"{service.title}: {_without_logins(self.address(service))}", err=True)

    def properties(self) -> dict[str, str]:
        """Return the properties for Kafka clients, without the addresses."""
        properties = without_other_services(self._properties)
        return {key: value for key, value in properties.items() if key != BROKERS.key}

    def registry_properties(self) -> dict[str, str]:
        """Return the schema registry client's properties.

        Raises UsageError if the registry has no address, or ConfigException if a config provider fails.
        """
        return resolve_variables(self._properties) | {REGISTRY.key: self.address(REGISTRY)}


def resolve_target(
    options: dict[str, Any], configured: Mapping[Service, str] | None = None, *, is_service: bool = False
) -> TargetCluster:
    """Resolve the target cluster, removing the addresses and `command_config` from `options`.

    Args:
        configured: The addresses from a service's own configuration file. These take precedence only over the
            environment variables.
        is_service: Whether this is a long-running service. Services ignore `OTTLA_COMMAND_CONFIG`, so that
            they never run with the credentials of the administrator who happened to start them.

    Raises:
        ClickException: If the file is invalid or an address is empty, as happens when a shell expands an
            unset variable.
    """
    path = options.pop("command_config", None)
    if path is None and not is_service and (path := os.environ.get(DEFAULT_FILE_VARIABLE) or None):
        properties = read_default_file(path)
        _check_addresses_are_in_file(options, properties, path)
    else:
        properties = {} if path is None else _read_command_config(path)

    named = dict(configured or {})
    for service in _SERVICES:
        if (given := options.pop(service.parameter, None)) is not None:
            named[service] = given.strip()
        elif service.key in properties:
            named[service] = properties[service.key].strip()
        if named.get(service) == "":
            raise click.UsageError(f"The address in {service.flag} or {service.key} is empty.")

    variables = {service: text for service in _SERVICES if (text := os.environ.get(service.variable))}
    if BROKERS in variables and (variables | named)[BROKERS] == variables[BROKERS]:
        # Use the environment's credentials only with the environment's brokers, so that they are never sent
        # to another cluster.
        properties = environment_properties() | properties
    return TargetCluster(
        variables | named, properties, path, bool(options.get("user")) or has_login(properties)
    )


def read_default_file(path: str) -> dict[str, str]:
    """Read the file that `OTTLA_COMMAND_CONFIG` names. Raises ClickException."""
    try:
        properties = _read_command_config(path)
    except click.ClickException as error:
        raise click.ClickException(
            f"{error.message}\nCorrect the file, or unset {DEFAULT_FILE_VARIABLE}."
        ) from None

    if not addresses_in(properties.get(BROKERS.key, "")):
        raise click.ClickException(
            f"{DEFAULT_FILE_VARIABLE} points to {path}, which doesn't contain {BROKERS.key}. Add that "
            "setting, or pass the file with --command-config."
        )
    return properties


def _check_addresses_are_in_file(
    options: Mapping[str, Any], properties: Mapping[str, str], path: str
) -> None:
    """Reject an option or variable that would send the default file's credentials somewhere else."""
    for service in _SERVICES:
        option = options.get(service.parameter)
        given = os.environ.get(service.variable, "") if option is None else option
        if others := addresses_in(given) - addresses_in(properties.get(service.key, "")):
            source = service.variable if option is None else "The command"
            shown = _without_logins(given) if "@" in given else min(others)
            advice = f"Pass the matching file with --command-config, or unset {DEFAULT_FILE_VARIABLE}."
            if not addresses_in(properties.get(service.key, "")):
                line = f"{service.key}={_without_logins(given)}"
                advice += f" If the address belongs to this cluster, add the line {line} to the file."
            raise click.ClickException(
                f"{source} specifies {shown}, but {service.key} in {path} ({DEFAULT_FILE_VARIABLE}) "
                f"doesn't contain that address. {advice}"
            )


def addresses_in(text: str) -> set[str]:
    """Return the addresses in a comma-separated list, in a comparable form and without credentials."""
    # Unlike `_without_logins`, strip only what a client would treat as credentials, so that no host is
    # overlooked.
    without_logins = re.sub(r"(^|://|,)[^/?#,]*@", r"\1", text).lower()
    addresses = (address.strip().removeprefix("http://").rstrip("/") for address in without_logins.split(","))
    return {re.sub(r"(^|/)127\.0\.0\.1:", r"\1localhost:", address) for address in addresses} - {"", NONE}


def _without_logins(urls: str) -> str:
    """Remove `NAME:PASSWORD@` from each URL in a comma-separated list."""
    return re.sub(r"(^|://)(?:(?!://).)*@", r"\1", urls)


def _read_command_config(path: str) -> dict[str, str]:
    from ottla.cli.clients.client_properties import read_properties  # slow to import

    try:
        properties = read_properties(path)
        for key in (service.key for service in _SERVICES):
            if key in properties:
                properties[key] = resolve_variables(properties)[key]
            elif misspelt := get_close_matches(key, properties, cutoff=0.93):
                raise ConfigException(f"Did you mean {key} instead of {misspelt[0]}?")
    except UnreadableFile as error:
        raise click.ClickException(error.sentence) from None
    except (ConfigException, ValueError) as error:
        raise click.ClickException(f"{path}: {error}") from None
    return properties
