"""What the subcommands of `ottla schemas` share: options, the registry's client, output and errors."""

import json
from collections.abc import Callable
from functools import wraps
from typing import Any, NamedTuple

import click

from ottla.cli.shared.connect.files import read_properties
from ottla.cli.toolkit.http_access import Endpoint, endpoint_options
from ottla.cli.toolkit.options import Callback, json_option
from ottla.cli.toolkit.output import EXIT_PROBLEMS, Screen, printable, render
from ottla.cli.toolkit.record_schemas import DEFAULT_REGISTRY
from ottla.client.configuring.security_properties import sasl_arguments
from ottla.client.schemas.rest_client import Login, RestClient
from ottla.client.serdes.serde import RegistryError
from ottla.config.config_exception import ConfigException
from ottla.ottla_command import ottla_command
from ottla.web.tls import tls_settings

_TIMEOUT_S = 30


class Output(NamedTuple):
    """The output of a command, in a human-readable and a machine-readable form."""

    screen: Screen
    json: object
    has_problems: bool = False


def with_registry(work: Callable[..., Output]) -> Callback:
    """Add the shared options, call `work` with a client of the registry, and print its output."""

    @endpoint_options(DEFAULT_REGISTRY)
    @json_option
    @wraps(work)
    def run(endpoint: Endpoint, as_json: bool, **options: Any) -> int:
        try:
            output = work(registry_client(endpoint), **options)
        except (RegistryError, ConfigException, ValueError) as error:
            message = printable(str(error), keep="\n\t")
            is_outage = isinstance(error, RegistryError) and error.is_temporary and error.error_code is None
            if is_outage and message.startswith("The schema registry"):  # not its identity provider
                message += f"\nTo start a registry: {ottla_command('registry')}\nTo name another, use --url."
            raise click.ClickException(message) from None
        print(json.dumps(output.json, indent=2) if as_json else render(output.screen))
        return EXIT_PROBLEMS if output.has_problems else 0

    return run


def registry_client(endpoint: Endpoint) -> RestClient:
    properties = {} if endpoint.command_config is None else read_properties(endpoint.command_config)
    given = sasl_arguments(properties) if "SASL" in properties.get("security.protocol", "").upper() else {}
    login = Login(given.get("sasl_username"), given.get("sasl_password"), given.get("sasl_oauth_token"))
    if endpoint.user:
        login = Login(endpoint.user, endpoint.password())
    return RestClient(endpoint.url, login, tls_settings(properties, ""), _TIMEOUT_S)
