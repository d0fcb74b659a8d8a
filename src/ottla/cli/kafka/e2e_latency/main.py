"""`ottla e2e-latency`: measure the latency from producer to consumer (kafka-e2e-latency.sh)."""

import asyncio
import sys
from typing import Final

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException, ToolExit, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.client.connecting.attempt import CallTimedOut
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError

_ABOUT: Final = (
    "This tool measures end-to-end latency in Kafka by sending messages and timing their reception."
)
_REQUIRED: Final = ("bootstrap-server", "topic", "num-records", "producer-acks", "record-size")
_POSITIONS: Final = (*_REQUIRED, "command-config")
_NOT_NEGATIVE: Final = ("record-size", "record-key-size", "record-header-key-size")


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        named = _to_named_options(arguments)
        options = usage.parse_or_exit(named)
        _check(usage, options, named)
        _measure(options)
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException) as error:
        print_error(error)
        return 1
    return 0


def _to_named_options(arguments: list[str]) -> list[str]:
    """Convert the positional arguments that older versions accepted into named options."""
    if not arguments or any(f"--{name}" in arguments for name in _REQUIRED):
        return arguments
    if len(arguments) not in (len(_REQUIRED), len(_POSITIONS)):
        sys.stderr.write(
            f"Invalid number of arguments. Expected 5 or 6 positional arguments, but got {len(arguments)}. "
            f"Usage: {' '.join(_REQUIRED)} [optional] command-config\n"
        )
        raise ToolExit(1)

    sys.stdout.write(
        "WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please "
        f"use named arguments instead: {', '.join(f'--{name}' for name in _POSITIONS)}\n"
    )
    return [word for name, value in zip(_POSITIONS, arguments, strict=False) for word in (f"--{name}", value)]


def _check(usage: Usage, options: Options, arguments: list[str]) -> None:
    usage.maybe_print_help_or_version(options, arguments, _ABOUT)
    usage.require(options, *_REQUIRED)

    if options.text("producer-acks") not in ("1", "all"):
        usage.end(
            "Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. Please "
            "use '1' or 'all'."
        )
    if (options.number("num-records") or 0) <= 0:
        usage.end("Value for --num-records must be a positive integer.")
    for name in _NOT_NEGATIVE:
        if (options.number(name) or 0) < 0:
            usage.end(f"Value for --{name} must be a non-negative integer.")
    if (options.number("record-header-size") or 0) < -1:
        usage.end(
            "Value for --record-header-size must be a non-negative integer or -1 for null header value."
        )
    if (options.number("num-headers") or 0) < 0:
        usage.end("Value for --num-headers must be a non-negative integer.")


def _measure(options: Options) -> None:
    from ottla.cli.kafka.e2e_latency.round_trips import Shape, measure

    def number(name: str) -> int:
        return options.number(name) or 0

    config = options.text("command-config")
    given = {} if config is None else read_properties(config)
    given["bootstrap.servers"] = options.text("bootstrap-server") or ""

    shape = Shape(
        number("record-key-size"),
        number("record-size"),
        number("num-headers"),
        number("record-header-key-size"),
        number("record-header-size"),
    )
    acks = options.text("producer-acks") or ""
    asyncio.run(measure(given, acks, options.text("topic") or "", number("num-records"), shape))
