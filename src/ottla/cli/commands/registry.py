"""`ottla registry`: run a schema registry for any Kafka cluster."""

from ottla.cli.shared.service_command import ServiceCommand
from ottla.registry.config import RegistryConfig
from ottla.registry.service import running_registry

_COMMAND = ServiceCommand(
    name="registry",
    title="The schema registry",
    description="Run a schema registry with Confluent's REST interface. Several can serve one cluster.",
    port=8081,
    client_prefix="kafkastore.",
    running=lambda properties, sockets: running_registry(RegistryConfig.of(properties), sockets),
)


def run(arguments: list[str]) -> int:
    return _COMMAND.run(_COMMAND.parser().parse_args(arguments))
