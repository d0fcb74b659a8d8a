"""`ottla registry`: run a schema registry for any Kafka cluster."""

from typing import Any

import click

from ottla.cli.toolkit.service_command import ServiceCommand, service_options, socket_option
from ottla.extras import check_server_is_installed
from ottla.registry.config import RegistryConfig
from ottla.registry.service import running_registry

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
    _COMMAND.run(options, {})
