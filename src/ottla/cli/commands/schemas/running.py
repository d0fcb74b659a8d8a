"""Options, client setup, output and error handling shared by the `ottla schemas` subcommands."""

import json
from collections.abc import Callable
from functools import wraps
from typing import Any, NamedTuple

import click

from ottla.cli.targets.addresses import REGISTRY
from ottla.cli.targets.http_access import HttpEndpoint, endpoint_options
from ottla.cli.terminal.options import Callback, json_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, Screen, escape_control_chars, render
from ottla.client.schemas.access import configured_client
from ottla.client.schemas.rest_client import Login, RegistryClient
from ottla.client.serdes.serde import RegistryError
from ottla.config.config_exception import ConfigException
from ottla.net.listening import is_private
from ottla.ottla_command import ottla_command

_TIMEOUT_S = 30
_NO_TLS = "Your credentials were not sent to the registry because it doesn't use TLS."


class Output(NamedTuple):
    """A command's output, in both human-readable and machine-readable form."""

    screen: Screen
    json: object
    has_problems: bool = False


def with_registry(work: Callable[..., Output], *, is_change: bool = False) -> Callback:
    """Add the shared options, call `work` with a registry client, and print its output."""

    @endpoint_options(REGISTRY, is_change=is_change)
    @json_option
    @wraps(work)
    def run(endpoint: HttpEndpoint, as_json: bool, **options: Any) -> int:
        try:
            output = work(registry_client(endpoint), **options)
        except (RegistryError, ConfigException, ValueError) as error:
            message = escape_control_chars(str(error), keep="\n\t")
            is_outage = isinstance(error, RegistryError) and error.is_temporary and error.error_code is None
            # Suggest starting a registry only if the registry itself is down, rather than its identity
            # provider.
            if is_outage and message.startswith("The schema registry"):
                start = ottla_command("registry")
                message += f"\nTo start a registry: {start}\nTo use a different one, use --registry."
            raise click.ClickException(message) from None

        print(json.dumps(output.json, indent=2) if as_json else render(output.screen))
        return EXIT_PROBLEMS if output.has_problems else 0

    return run


def registry_client(endpoint: HttpEndpoint) -> RegistryClient:
    """Return a client for the endpoint's registry. `--user` replaces the configured credentials."""
    login = None
    if endpoint.user:
        if not all(is_private(url.strip()) for url in endpoint.url.split(",")):
            raise click.ClickException(f"{_NO_TLS} Use https://, or set basic.auth.user.info.")
        login = Login(endpoint.user, endpoint.password())
    return configured_client(endpoint.target.registry_properties(), timeout_s=_TIMEOUT_S, login=login)
