"""The options, configuration and signal handling shared by the commands that run HTTP services."""

import asyncio
import logging
import socket
import sys
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import replace
from typing import Any, NamedTuple

import click

from ottla.cli.clients.logins import has_login
from ottla.cli.connect_worker.files import read_properties
from ottla.cli.targets.addresses import (
    BROKERS,
    CONNECT,
    NONE,
    REGISTRY,
    Service,
    TargetCluster,
    resolve_target,
)
from ottla.cli.terminal.options import (
    FILE,
    Decorator,
    combined,
    explicit_config_option,
    override_option,
)
from ottla.config.config_exception import ConfigException
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.host.system_calls import raise_open_files_limit
from ottla.protocol.errors import KafkaError
from ottla.server.node.system.stop_signals import on_stop_signal
from ottla.web.cluster_wait import serve_when_cluster_is_ready


def service_options(port: int) -> Decorator:
    """Add the options for a service that listens on `port` by default."""
    return combined(
        click.argument("file", required=False, type=FILE),
        BROKERS.option,
        click.option(
            "--port",
            type=click.IntRange(0, 65_535),
            metavar="PORT",
            help=f"The port to listen on at localhost (default: {port}). 0 selects a free port.",
        ),
        explicit_config_option,
        override_option,
    )


socket_option = click.option("--socket", "sockets", type=int, multiple=True, hidden=True)
"""The hidden option through which `ottla start` passes the file descriptors of its listening sockets."""


def service_target(
    options: dict[str, Any], properties: dict[str, str], keys: dict[Service, str]
) -> TargetCluster:
    """Resolve the addresses that a service should use.

    `keys` maps each `Service` to the name of the setting that can supply its address, either in `properties`
    or in the overrides.
    """
    own = properties | dict(options["overrides"])
    configured = {service: own[key].strip() or NONE for service, key in keys.items() if key in own}
    target = resolve_target(dict(options), configured, is_service=True)
    return replace(target, has_login=True) if has_login(own) else target


class ServiceCommand(NamedTuple):
    """A command that runs a service, which can be used with any Kafka cluster."""

    title: str
    """The service's name in messages, such as "The console"."""
    client_prefix: str
    """The prefix of the properties that configure the service's Kafka clients."""
    running: Callable[[dict[str, str], list[socket.socket]], AbstractAsyncContextManager[str]]
    """Starts the service, given its properties and any sockets from `ottla start`, and yields its URL."""

    def run(self, options: dict[str, Any], settings: dict[str, str | None]) -> None:
        """Serve until a signal arrives. `settings` holds the properties set by the command's own options."""
        logging.addLevelName(logging.WARNING, "WARN")
        level = logging.WARNING if options["sockets"] else logging.INFO
        logging.basicConfig(
            stream=sys.stdout, level=level, format="[%(asctime)s] %(levelname)s %(message)s (%(name)s)"
        )
        dump_stacks_on_sigquit()
        raise_open_files_limit()

        try:
            with suppress(asyncio.CancelledError):
                asyncio.run(self._serve(self._properties(options, settings), options["sockets"]))
        except (ConfigException, KafkaError) as error:
            raise click.ClickException(str(error)) from None

    def _properties(self, options: dict[str, Any], settings: dict[str, str | None]) -> dict[str, str]:
        properties = read_properties(options["file"]) if options["file"] else {}
        keys = {service: service.key for service in (REGISTRY, CONNECT) if service.parameter in options}
        keys[BROKERS] = self.client_prefix + BROKERS.key
        target = service_target(options, properties, keys)

        properties |= {self.client_prefix + key: value for key, value in target.properties().items()}
        properties |= {key: target.find(service) or "" for service, key in keys.items()}

        given = settings | {
            keys[BROKERS]: target.bootstrap,
            "listeners": None if options["port"] is None else f"http://localhost:{options['port']}",
        }
        properties |= {key: value for key, value in given.items() if value is not None}
        return properties | dict(options["overrides"])

    async def _serve(self, properties: dict[str, str], descriptors: list[int]) -> None:
        """Serve until a signal arrives.

        A service launched by `ottla start` also exits when its standard input is closed.
        """
        task = asyncio.current_task()
        loop = asyncio.get_running_loop()
        assert task is not None, "`asyncio.run` creates it"

        def stop(*_: object) -> None:
            if descriptors:
                loop.remove_reader(sys.stdin)
            task.cancel()

        on_stop_signal(stop)
        if descriptors:
            loop.add_reader(sys.stdin, stop)

        await serve_when_cluster_is_ready(lambda: self._serve_forever(properties, descriptors))

    async def _serve_forever(self, properties: dict[str, str], descriptors: list[int]) -> None:
        async with self.running(
            properties, [socket.socket(fileno=descriptor) for descriptor in descriptors]
        ) as url:
            if not descriptors:
                print(f"{self.title} is ready at {url}. Ctrl+C stops it.", flush=True)
            await asyncio.Event().wait()
