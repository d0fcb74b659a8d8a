"""`ottla console`: run the web console for any Kafka cluster."""

from ottla.cli.shared.service_command import ServiceCommand
from ottla.console.config import ConsoleConfig
from ottla.console.service import running_console

_COMMAND = ServiceCommand(
    name="console",
    title="The console",
    description="Run the web console: topics, messages, groups, connectors and schemas of any Kafka cluster.",
    port=9021,
    client_prefix="kafka.",
    running=lambda properties, sockets: running_console(ConsoleConfig.of(properties), sockets),
)


def run(arguments: list[str]) -> int:
    parser = _COMMAND.parser()
    parser.add_argument("--registry", dest="schema.registry.url", metavar="URL", help="the schema registry")
    parser.add_argument("--connect", dest="connect.url", metavar="URL", help="a worker of Kafka Connect")
    parser.add_argument(
        "--read-only", dest="read.only", action="store_const", const="true", help="refuse all changes"
    )
    return _COMMAND.run(parser.parse_args(arguments))
