"""`ottla registry`: run a schema registry for any Kafka cluster."""

import argparse
import asyncio
import logging
import socket
import sys
from contextlib import suppress

from ottla.cli.shared.connect.files import read_properties
from ottla.net.open_files import raise_open_files_limit
from ottla.ottla_command import ottla_command
from ottla.protocol.config_exception import ConfigException
from ottla.protocol.errors import KafkaError
from ottla.registry.config import RegistryConfig
from ottla.registry.service import running_registry
from ottla.server.node.stop_signals import on_stop_signal


def run(arguments: list[str]) -> int:
    """Return 0 after a clean stop, 1 if the registry could not start."""
    options = _parser().parse_args(arguments)
    logging.addLevelName(logging.WARNING, "WARN")
    level = logging.WARNING if options.socket else logging.INFO
    logging.basicConfig(
        stream=sys.stdout, level=level, format="[%(asctime)s] %(levelname)s %(message)s (%(name)s)"
    )
    raise_open_files_limit()
    try:
        with suppress(asyncio.CancelledError):
            asyncio.run(_serve(RegistryConfig.of(_properties(options)), options.socket))
    except (ConfigException, KafkaError) as error:
        sys.stderr.write(f"ottla registry: {error}\n")
        return 1
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=ottla_command("registry"),
        description="Run a schema registry with Confluent's REST interface. Several can serve one cluster.",
    )
    parser.add_argument(
        "file", nargs="?", metavar="FILE", help="properties, as in schema-registry.properties"
    )
    parser.add_argument("--bootstrap-server", metavar="LIST", help="the brokers (localhost:9092)")
    parser.add_argument(
        "--port", type=int, help="the port of the REST interface (8081); 0 selects a free one"
    )
    parser.add_argument("--command-config", metavar="FILE", help="properties with which the registry logs in")
    parser.add_argument(
        "--override", action="append", default=[], metavar="KEY=VALUE", help="set a property; can be repeated"
    )
    parser.add_argument("--socket", action="append", default=[], type=int, help=argparse.SUPPRESS)
    return parser


def _properties(options: argparse.Namespace) -> dict[str, str]:
    properties = {} if options.file is None else read_properties(options.file)
    if options.command_config is not None:
        properties |= {
            f"kafkastore.{key}": text for key, text in read_properties(options.command_config).items()
        }
    if options.bootstrap_server is not None:
        properties["kafkastore.bootstrap.servers"] = options.bootstrap_server
    if options.port is not None:
        properties["listeners"] = f"http://localhost:{options.port}"
    for override in options.override:
        key, equals, properties[key] = override.partition("=")
        if not equals:
            raise ConfigException(f"--override needs KEY=VALUE, not '{override}'.")
    return properties


async def _serve(config: RegistryConfig, descriptors: list[int]) -> None:
    """Serve until a signal. With the sockets of `ottla start`, end when that process closes our input."""
    task, loop = asyncio.current_task(), asyncio.get_running_loop()
    assert task is not None, "`asyncio.run` creates it"

    def stop(*_: object) -> None:
        if descriptors:
            loop.remove_reader(sys.stdin)
        task.cancel()

    on_stop_signal(stop)
    if descriptors:
        loop.add_reader(sys.stdin, stop)
    async with running_registry(config, [socket.socket(fileno=each) for each in descriptors]) as url:
        if not descriptors:
            print(f"The schema registry is ready at {url}. Ctrl+C stops it.", flush=True)
        await loop.create_future()
