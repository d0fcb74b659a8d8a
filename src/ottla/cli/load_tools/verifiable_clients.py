"""Helpers shared by the verifiable clients: JSON events, stop signals and `--command-config`."""

import asyncio
import json
import signal
import sys
from argparse import Namespace
from collections.abc import Awaitable, Iterable
from typing import TypeVar

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException
from ottla.cli.tool_formats.tool_parser import ToolParser, int32
from ottla.host.signals import add_signal_handler
from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.loop.clock import Clock

Result = TypeVar("Result")


def emit(name: str, **fields: object) -> None:
    """Print an event and flush it immediately, because a system test may be waiting for it."""
    event = {"timestamp": Clock().now().wall_ms, "name": name, **fields}
    sys.stdout.write(json.dumps(event, separators=(",", ":"), ensure_ascii=False) + "\n")
    sys.stdout.flush()


def named(partitions: Iterable[TopicPartition]) -> list[dict[str, object]]:
    return [{"topic": partition.topic, "partition": partition.partition} for partition in partitions]


def stop_event() -> asyncio.Event:
    """Return an event that is set when the process receives SIGTERM or SIGINT."""
    stop = asyncio.Event()
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        add_signal_handler(signal_number, stop.set)
    return stop


async def wait_unless_stopped(result: Awaitable[Result], stop: asyncio.Event) -> Result | None:
    """Wait for a result, or return None if a stop signal arrives first."""
    waiting = asyncio.ensure_future(result)
    stopped = asyncio.ensure_future(stop.wait())
    await asyncio.wait((waiting, stopped), return_when=asyncio.FIRST_COMPLETED)

    stopped.cancel()
    if waiting.done():
        return waiting.result()
    waiting.cancel()
    return None


def text(field: bytes | None) -> str | None:
    """Decode a record's key or value as text."""
    return None if field is None else field.decode(errors="replace")


def client_parser(program: str, description: str) -> ToolParser:
    """Create a parser with the options that are common to all the verifiable clients."""
    parser = ToolParser(program, description=description)
    add = parser.add_argument
    add("--bootstrap-server", required=True, help="A list of host:port pairs of brokers.")
    add("--topic", required=True, help="The topic to use.")
    add("--max-messages", type=int32, default=-1, help="Stop after this many messages. Default: -1, never.")
    add("--command-config", metavar="FILE", help="Config properties file for the client.")
    return parser


def command_config(parser: ToolParser, given: Namespace, old: str | None = None) -> dict[str, str]:
    """Read the properties file given by `--command-config`, or by its deprecated alias `old`."""
    path = given.command_config
    if old is not None and getattr(given, old) is not None:
        if path is not None:
            parser.error(f"Options --{old} and --command-config are mutually exclusive.")
        sys.stdout.write(
            f"Option --{old} has been deprecated and will be removed in a future version. "
            "Use --command-config instead.\n"
        )
        path = getattr(given, old)

    try:
        return {} if path is None else read_properties(path)
    except JavaException as failure:
        parser.error(str(failure))
