"""`ottla acls-tool`: add, list and remove access control lists (kafka-acls.sh)."""

import sys

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.clients.cluster_connection import with_admin
from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace, message_of
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.kafka.acls.rules import patterns, rules
from ottla.cli.tool_formats.principals import parse_principals
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.acls import PatternType
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_ACTIONS = ("list", "add", "remove")


def run(arguments: list[str]) -> int:
    usage = Usage(__file__)
    try:
        options = usage.parse_or_exit(arguments)
        usage.maybe_print_help_or_version(options, arguments, "This tool helps to manage acls on kafka.")
        _check_arguments(usage, options)
        _run_action(usage, options)
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        sys.stdout.write(
            f"Error while executing ACL command: {message_of(error)}\n{format_stack_trace(error)}\n"
        )
        return 1
    return 0


def _check_arguments(usage: Usage, options: Options) -> None:
    servers = options.has("bootstrap-server")
    controllers = options.has("bootstrap-controller")
    if servers == controllers:
        number = "Only one" if servers else "One"
        usage.end(f"{number} of --bootstrap-server or --bootstrap-controller must be specified")

    if sum(options.has(action) for action in _ACTIONS) != 1:
        usage.end("Command must include exactly one action: --list, --add, --remove. ")

    principals_and_hosts = ("allow-host", "allow-principal", "deny-host", "deny-principal")
    usage.exclude(options, "list", "producer", "consumer", *principals_and_hosts)
    for role in ("producer", "consumer"):
        usage.exclude(options, role, "operation", "deny-principal", "deny-host")

    if options.has("principal") and not options.has("list"):
        usage.end("The --principal option is only available if --list is set")
    if options.has("producer") and not options.has("topic"):
        usage.end("With --producer you must specify a --topic")
    if options.has("idempotent") and not options.has("producer"):
        usage.end("The --idempotent option is only available if --producer is set")

    is_only_consumer = options.has("consumer") and not options.has("producer")
    if (options.has("consumer") and not (options.has("topic") and options.has("group"))) or (
        is_only_consumer and (options.has("cluster") or options.has("transactional-id"))
    ):
        usage.end(
            "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id "
            "option should be specified."
        )


def _run_action(usage: Usage, options: Options) -> None:
    from ottla.cli.kafka.acls.actions import add, print_acls, remove

    async def run_action(cluster: Cluster) -> None:
        if options.has("list"):
            await print_acls(
                cluster,
                patterns(options),
                [str(principal) for principal in parse_principals(options.texts("principal"))],
            )
        elif options.has("remove"):
            await remove(cluster, rules(usage, options), confirmed=options.has("force"))
        else:
            _check_pattern_type(usage, options)
            added = rules(usage, options)
            if not all(added.values()):
                usage.end(
                    "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs."
                )
            await add(cluster, added)

    config = options.text("command-config")
    properties = {} if config is None else read_properties(config)
    servers = options.text("bootstrap-server")
    controllers = options.text("bootstrap-controller")
    bootstrap = servers if servers is not None else controllers
    with_admin(bootstrap or "", properties, run_action, uses_controllers=servers is None)


def _check_pattern_type(usage: Usage, options: Options) -> None:
    """Exit if the pattern type is one that is only valid in filters."""
    name = options.choice("resource-pattern-type")
    if name is not None and name not in PatternType.__members__:
        usage.end(f"A '--resource-pattern-type' value of '{name}' is not valid when adding acls.")
