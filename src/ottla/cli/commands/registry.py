"""`ottla registry`: run a schema registry for any Kafka cluster."""

import os
import re
from typing import Any

import click

from ottla.cli.workflows.service_command import ServiceCommand, service_options, socket_option
from ottla.extras import check_server_is_installed
from ottla.registry.config import RegistryConfig
from ottla.registry.service import running_registry

_CONFLUENT_VARIABLE = re.compile("SCHEMA_REGISTRY_(KAFKASTORE_.*|LISTENERS)")
_COMMAND = ServiceCommand(
    title="The schema registry",
    client_prefix="kafkastore.",
    running=lambda properties, sockets: running_registry(RegistryConfig.of(properties), sockets),
)


@click.command()
@service_options(port=8081)
@socket_option
def command(**options: Any) -> None:
    """Run a schema registry with Confluent's REST API, using the properties in FILE."""
    check_server_is_installed()
    _warn_about_confluent_variables()
    _COMMAND.run(options, {})


def _warn_about_confluent_variables() -> None:
    """Name the variables of Confluent's image that are ignored. Their values may be passwords."""
    if names := sorted(filter(_CONFLUENT_VARIABLE.fullmatch, os.environ)):
        click.echo(
            f"WARNING: These variables have no effect: {', '.join(names)}. Put the settings in a properties "
            "file, or pass them as options, as in --override listeners=http://:8081.",
            err=True,
        )
