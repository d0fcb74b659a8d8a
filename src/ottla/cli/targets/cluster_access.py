"""Adds the options that select a cluster, connects to it, and explains connection failures."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial, wraps
from typing import Any, Final, TypeVar

import click

from ottla.cli.clients.client_properties import ClientProperties
from ottla.cli.clients.cluster_connection import resolve_bootstrap
from ottla.cli.clients.files import UnreadableFile
from ottla.cli.targets.addresses import BROKERS, resolve_target
from ottla.cli.targets.addresses import TargetCluster as TargetCluster
from ottla.cli.targets.hints import format_hint, hint_command
from ottla.cli.terminal.options import Callback, Decorator, config_option
from ottla.client.administering.groups import NodesUnknown
from ottla.client.connecting.attempt import CallTimedOut, unanswered_call
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import ANYONE
from ottla.config.config_exception import ConfigException
from ottla.net.channel import Disconnected
from ottla.overview.findings import NotFound
from ottla.protocol.errors import KafkaError
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.web.cluster_wait import serve_when_cluster_is_ready

_TIMEOUTS: Final = {"default.api.timeout.ms": "10000", "request.timeout.ms": "5000"}
_ADDRESS: Final = re.compile(r"(?!User:|Group:).+:\d+")
"""HOST:PORT, but not a principal with a numeric name, such as `User:40417`."""
Completer = Callable[[click.Context, click.Parameter, str], list[str]]
Result = TypeVar("Result")


def parse_target(words: Sequence[str], options: dict[str, Any], *, is_service: bool = False) -> TargetCluster:
    """Resolve the target cluster, treating the last HOST:PORT in `words` as `--bootstrap-server`."""
    if options.get(BROKERS.parameter) is None:
        addresses = (word for word in reversed(words) if _ADDRESS.fullmatch(word))
        options[BROKERS.parameter] = next(addresses, None)
    return resolve_target(options, is_service=is_service)


def cluster_options(
    name: str = "",
    complete: Completer | None = None,
    *,
    is_change: bool = False,
    service_flag: str = "",
    instead_flag: str = "",
) -> Decorator:
    """Add `[HOST:PORT]` and the `TargetCluster` options to a command, and report cluster errors.

    The command receives the target, followed by the arguments that the user gave.

    Args:
        name: Declares an argument, such as `TOPIC` or the optional `[TOPIC]`, which may come before or after
            the address. Further optional arguments may follow it.
        is_change: Whether to print the cluster's address before running the command.
        service_flag: The option that turns the command into a long-running service.
        instead_flag: The option that replaces the argument.
    """

    def decorate(callback: Callback) -> Callback:
        @click.argument("words", nargs=-1, metavar=f"{name} [HOST:PORT]".strip(), shell_complete=complete)
        @BROKERS.option
        @config_option
        @wraps(callback)
        def with_target(words: Sequence[str], **options: Any) -> Any:
            expected = "" if options.get(instead_flag) else name
            is_required = expected[:1].isalpha()
            is_only_name = is_required and len(words) == 1  # a group id can look like an address
            is_service = bool(options.get(service_flag))
            target = parse_target(() if is_only_name else words, options, is_service=is_service)

            names = [word for word in words if word != target.bootstrap]
            if is_required and not names:
                raise click.UsageError(f"Missing argument {name}.")
            if len(names) > len(expected.split()):
                raise click.UsageError(f"Unexpected argument {names[-1]!r}.")

            if is_change:
                target.announce()
            with reporting_failures(target):
                return callback(target, *names, **options)

        return with_target

    return decorate


@contextmanager
def reporting_failures(target: TargetCluster) -> Iterator[None]:
    """Convert client errors into a ClickException that tells the user what to do next."""
    try:
        yield
    except (CallTimedOut, Disconnected, NodesUnknown) as error:
        problem = f"No broker is responding at {target.bootstrap}. To use a different one, add HOST:PORT."
        if call := unanswered_call(error):
            problem = (
                f"The request {call} to {target.bootstrap} timed out. If the cluster is only "
                "slow, raise request.timeout.ms and default.api.timeout.ms in --command-config FILE."
            )
        status = hint_command("status", target.bootstrap.partition(",")[0])
        raise click.ClickException(f"{problem}\nTo find out why: {status}") from None
    except NotFound as error:
        raise click.ClickException(f"{error} " + "\n".join(map(format_hint, error.suggestions))) from None
    except UnreadableFile as error:
        raise click.ClickException(error.sentence) from None
    except (KafkaError, ConfigException, UnsupportedVersion) as error:
        raise click.ClickException(str(error)) from None


def run_connected(
    target: TargetCluster,
    work: Callable[[Cluster], Awaitable[Result]],
    timeout_s: float | None = None,
    *,
    is_service: bool = False,
) -> Result:
    """Connect to a cluster, run `work`, and return its result.

    A service that runs in a container waits for a broker to become available.
    """
    settings = ClientProperties(_TIMEOUTS | target.properties()).settings("ottla-cli")

    async def run() -> Result:
        cluster = Cluster(resolve_bootstrap(target.bootstrap), settings)
        try:
            async with asyncio.timeout(timeout_s):
                # Opening a channel fails at once if no broker is listening, whereas a call would retry.
                connect = partial(cluster.channel, ANYONE)
                await (serve_when_cluster_is_ready(connect) if is_service else connect())
                return await work(cluster)
        finally:
            await cluster.close()

    return asyncio.run(run())
