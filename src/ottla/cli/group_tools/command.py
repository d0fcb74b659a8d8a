"""Runs a group tool's action, and prints any error the way Apache Kafka's tools do."""

import sys
from collections.abc import Awaitable, Callable
from typing import TypeVar

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.clients.files import UnreadableFile
from ottla.cli.java.exceptions import (
    IllegalArgument,
    JavaException,
    format_stack_trace,
    message_of,
    runtime_failure,
)
from ottla.cli.java.joptsimple import Options, Usage
from ottla.client.administering.groups import NodesUnknown
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import NotAConsumerGroup
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

Result = TypeVar("Result")
_TIMEOUT_MS = 30_000


def run_group_command(
    kind: str, usage: Usage, options: Options, action: Callable[[Cluster, int], Awaitable[Result]]
) -> Result | None:
    """Call `action` with the cluster and a timeout in ms, and return its result, or None if it fails.

    `kind` names the type of group in error messages.
    """
    from ottla.cli.clients.cluster_connection import with_admin

    async def act(cluster: Cluster) -> Result:
        timeout_ms = options.number("timeout")
        return await action(cluster, _TIMEOUT_MS if timeout_ms is None else timeout_ms)

    try:
        config = options.text("command-config")
        try:
            properties = {} if config is None else read_properties(config)
        except UnreadableFile as error:
            raise runtime_failure(error) from error
        return with_admin(options.text("bootstrap-server") or "", properties, act)
    except (IllegalArgument, NotAConsumerGroup) as error:
        usage.end(message_of(error))
    except (
        ApiError,
        CallTimedOut,
        ConfigException,
        JavaException,
        NodesUnknown,
        UnsupportedVersion,
    ) as error:
        sys.stdout.write(f"\nError: Executing {kind} group command failed due to {message_of(error)}\n")
        sys.stdout.flush()
        sys.stderr.write(format_stack_trace(error))
        return None


def print_error(text: str) -> None:
    """Print a blank line and an error to standard output, without stopping the tool."""
    sys.stdout.write(f"\nError: {text}\n")
