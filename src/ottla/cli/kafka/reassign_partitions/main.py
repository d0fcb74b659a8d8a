"""`ottla reassign-partitions`: move partitions to other brokers (kafka-reassign-partitions.sh)."""

import sys
from typing import Final

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import (
    JavaException,
    TerseFailure,
    ToolExit,
    execution_failure,
    format_stack_trace,
    message_of,
)
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_PLAN = "reassignment-json-file"
_REQUIRED: Final = {
    "generate": ("topics-to-move-json-file", "broker-list"),
    "execute": (_PLAN,),
    "verify": (_PLAN,),
    "cancel": (_PLAN,),
    "list": (),
}
"""The options that each action requires."""
_ACTIONS: Final = tuple(_REQUIRED)
_PERMITTED: Final = {
    "generate": ("disable-rack-aware",),
    "execute": (
        "additional",
        "throttle",
        "replica-alter-log-dirs-throttle",
        "timeout",
        "disallow-replication-factor-change",
    ),
    "verify": ("preserve-throttles",),
    "cancel": ("preserve-throttles", "timeout"),
    "list": (),
}
_CONTROLLER_ACTIONS: Final = ("cancel", "list")


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        usage.maybe_print_help_or_version(
            options, arguments, "This tool helps to move topic partitions between replicas."
        )
        return _run_action(options, _action(usage, options))
    except ToolExit as ended:
        return ended.code
    except OptionFailure as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1
    except (ConfigException, JavaException) as error:
        terse = isinstance(error, TerseFailure)
        sys.stdout.write(
            f"{error}\n" if terse else f"Error: {message_of(error)}\n{format_stack_trace(error)}\n"
        )
        return 1


def _action(usage: Usage, options: Options) -> str:
    actions = [action for action in _ACTIONS if options.has(action)]
    if len(actions) != 1:
        names = ", ".join(f"--{action}" for action in _ACTIONS)
        usage.end(f"Command must include exactly one action: {names}")
    if options.has("bootstrap-server") and options.has("bootstrap-controller"):
        usage.end("Please don't specify both --bootstrap-server and --bootstrap-controller")
    if not options.has("bootstrap-server") and not options.has("bootstrap-controller"):
        usage.end("Please specify either --bootstrap-server or --bootstrap-controller")

    action = actions[0]
    usage.require(options, *_REQUIRED[action])

    permitted = {action, "bootstrap-server", "command-config", *_REQUIRED[action], *_PERMITTED[action]}
    if action in _CONTROLLER_ACTIONS:
        permitted.add("bootstrap-controller")
    for name, _ in options.given:
        if name not in permitted:
            usage.end(f'Option "[{name}]" can\'t be used with action "[{action}]"')
    return action


def _run_action(options: Options, action: str) -> int:
    from ottla.cli.clients.cluster_connection import with_admin

    config = options.text("command-config")
    given = {} if config is None else read_properties(config)
    properties = {"client.id": "reassign-partitions-tool"} | given
    controllers = options.has("bootstrap-controller")
    bootstrap = options.text("bootstrap-controller" if controllers else "bootstrap-server")
    if bootstrap is None:
        raise JavaException(None, "java.lang.NullPointerException")

    async def run_action(cluster: Cluster) -> int:
        try:
            await _execute(cluster, options, action)
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            raise execution_failure(error) from error
        return 0

    return with_admin(bootstrap, properties, run_action, uses_controllers=controllers)


async def _execute(cluster: Cluster, options: Options, action: str) -> None:
    if action == "generate":
        from ottla.cli.kafka.reassign_partitions.generate import generate

        await generate(cluster, options)
    elif action == "execute":
        from ottla.cli.kafka.reassign_partitions.execute import execute

        await execute(cluster, options)
    elif action == "cancel":
        from ottla.cli.kafka.reassign_partitions.cancel import cancel

        await cancel(cluster, options)
    elif action == "verify":
        from ottla.cli.kafka.reassign_partitions.verify import verify

        await verify(cluster, options)
    else:
        from ottla.cli.kafka.reassign_partitions.verify import list_moves

        await list_moves(cluster)
