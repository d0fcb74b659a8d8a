"""What the subcommands of `ottla schemas` share: options, the registry's client, output and errors."""

import json
from collections.abc import Callable
from functools import wraps
from typing import Any, NamedTuple

import click

from ottla.cli.toolkit.addresses import REGISTRY
from ottla.cli.toolkit.http_access import HttpEndpoint, endpoint_options
from ottla.cli.toolkit.options import Callback, json_option
from ottla.cli.toolkit.output import EXIT_PROBLEMS, Screen, printable, render
from ottla.client.configuring.security_properties import sasl_arguments
from ottla.client.schemas.rest_client import Login, RegistryClient
from ottla.client.serdes.serde import RegistryError
from ottla.config.config_exception import ConfigException
from ottla.ottla_command import ottla_command
from ottla.web.http_client import is_private
from ottla.web.tls import tls_settings

_TIMEOUT_S = 30
_NO_TLS = "Your credentials were not sent to the registry because it doesn't use TLS."


class Output(NamedTuple):
    """The output of a command, in a human-readable and a machine-readable form."""

    screen: Screen
    json: object
    has_problems: bool = False


def with_registry(work: Callable[..., Output], *, is_change: bool = False) -> Callback:
    """Add the shared options, call `work` with a client of the registry, and print its output."""

    @endpoint_options(REGISTRY, is_change=is_change)
    @json_option
    @wraps(work)
    def run(endpoint: HttpEndpoint, as_json: bool, **options: Any) -> int:
        try:
            output = work(registry_client(endpoint), **options)
        except (RegistryError, ConfigException, ValueError) as error:
            message = printable(str(error), keep="\n\t")
            is_outage = isinstance(error, RegistryError) and error.is_temporary and error.error_code is None
            if is_outage and message.startswith("The schema registry"):  # not its identity provider
                start = ottla_command("registry")
                message += f"\nTo start a registry: {start}\nTo use a different one, use --registry."
            raise click.ClickException(message) from None
        print(json.dumps(output.json, indent=2) if as_json else render(output.screen))
        return EXIT_PROBLEMS if output.has_problems else 0

    return run


def registry_client(endpoint: HttpEndpoint) -> RegistryClient:
    properties = endpoint.target.properties()
    tls = tls_settings(properties, "schema.registry.")
    return RegistryClient(endpoint.url, _login(endpoint, properties), tls, _TIMEOUT_S)


def _login(endpoint: HttpEndpoint, properties: dict[str, str]) -> Login:
    """Choose the credentials. Only those that are configured for the registry may travel unencrypted."""
    are_private = all(is_private(url.strip()) for url in endpoint.url.split(","))
    if endpoint.user:
        if not are_private:
            raise click.ClickException(f"{_NO_TLS} Use https://, or set basic.auth.user.info.")
        return Login(endpoint.user, endpoint.password())
    if user_info := properties.get("basic.auth.user.info"):
        name, _, password = user_info.strip().partition(":")
        return Login(name, password)
    if "SASL" not in properties.get("security.protocol", "").upper():
        return Login()
    if not are_private:
        click.echo(_NO_TLS, err=True)
        return Login()
    given = sasl_arguments(properties)
    return Login(given.get("sasl_username"), given.get("sasl_password"), given.get("sasl_oauth_token"))
