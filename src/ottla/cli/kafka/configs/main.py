"""`ottla configs`: describe and alter topic, broker and client configurations (kafka-configs.sh)."""

import sys

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.clients.cluster_connection import with_admin
from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, format_stack_trace, message_of
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.cli.kafka.configs import entities as kinds
from ottla.cli.kafka.configs.changes import changes
from ottla.cli.kafka.configs.entities import Entities, parse_entities
from ottla.cli.kafka.configs.passwords import without_passwords
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_ERRORS = "org.apache.kafka.common.errors."
_WITHOUT_STACK_TRACE = (f"{_ERRORS}InvalidConfigurationException", f"{_ERRORS}InvalidTopicException")
_QUOTAS = (kinds.USERS, kinds.CLIENTS, kinds.IPS)


def run(arguments: list[str]) -> int:
    usage = Usage(__file__)
    try:
        options = usage.parse(arguments)
        usage.maybe_print_help_or_version(
            options,
            arguments,
            "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, "
            "client-metrics or group",
        )
        entities = parse_entities(usage, options)
        _run_action(options, entities)
    except ToolExit as ended:
        return ended.code
    except (IllegalArgument, OptionFailure, UnsupportedVersion) as error:
        sys.stderr.write(f"{message_of(error)}\n")
        return 1
    except (ApiError, CallTimedOut, ConfigException, JavaException) as error:
        if isinstance(error, JavaException) and error.thrown in _WITHOUT_STACK_TRACE:
            sys.stderr.write(f"{message_of(error)}\n")
        else:
            words = without_passwords(" ".join(arguments))
            sys.stderr.write(f"Error while executing config command with args '{words}'\n")
            sys.stderr.write(format_stack_trace(error))
        return 1
    return 0


def _run_action(options: Options, entities: Entities) -> None:
    config = options.text("command-config")
    properties = {} if config is None else read_properties(config)
    servers = options.text("bootstrap-server")
    controllers = options.text("bootstrap-controller")

    async def run_action(cluster: Cluster) -> None:
        if options.has("alter"):
            if len(entities.types) != len(entities.names):
                raise IllegalArgument("An entity name must be specified for every entity type")
            await _alter(cluster, options, entities)
        else:
            await _describe(cluster, options, entities)

    bootstrap = servers if servers is not None else controllers
    with_admin(bootstrap or "", properties, run_action, uses_controllers=servers is None)


async def _describe(cluster: Cluster, options: Options, entities: Entities) -> None:
    kind = entities.types[0]
    if kind in _QUOTAS:
        from ottla.cli.kafka.configs.quotas import describe_quotas_of

        await describe_quotas_of(cluster, entities)
    else:
        from ottla.cli.kafka.configs.resources import describe_resources

        name = entities.names[0] if entities.names else None
        await describe_resources(cluster, kind, name, everything=options.has("all"))


async def _alter(cluster: Cluster, options: Options, entities: Entities) -> None:
    kind = entities.types[0]
    name = entities.names[0]
    wanted = changes(options)
    if kind in _QUOTAS:
        from ottla.cli.kafka.configs.quotas import alter_quotas_of

        await alter_quotas_of(cluster, entities, wanted)
    else:
        from ottla.cli.kafka.configs.resources import alter_resource

        await alter_resource(cluster, kind, name, wanted)

    if name:
        sys.stdout.write(f"Completed updating config for {kind[:-1]} {name}.\n")
    else:
        sys.stdout.write(f"Completed updating default config for {kind} in the cluster.\n")
