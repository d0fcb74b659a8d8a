"""`ottla get-offsets`: look up partition offsets by time (kafka-get-offsets.sh)."""

import sys
from typing import Final

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException, TerseFailure, ToolExit, format_stack_trace, message_of
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.cli.java.number import LONG, is_number
from ottla.cli.tool_formats.bootstrap_list import bootstrap_error
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
)
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_ABOUT = "An interactive shell for getting topic-partition offsets."
_TIMES: Final = {
    "latest": LATEST,
    "earliest": EARLIEST,
    "max-timestamp": MAX_TIMESTAMP,
    "earliest-local": EARLIEST_LOCAL,
    "latest-tiered": LATEST_TIERED,
    "earliest-pending-upload": EARLIEST_PENDING_UPLOAD,
}


def run(arguments: list[str]) -> int:
    try:
        return _run(arguments)
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        trace = "" if isinstance(error, TerseFailure) else f"{format_stack_trace(error)}\n"
        sys.stderr.write(f"Error occurred: {message_of(error)}\n{trace}")
        return 1


def _run(arguments: list[str]) -> int:
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.cli.kafka.get_offsets.partition_filter import partition_filter
    from ottla.cli.kafka.get_offsets.report import report_offsets

    options = _options(arguments)
    timestamp = _timestamp(options.text("time") or "latest")
    wanted = partition_filter(
        options.text("topic-partitions"), options.text("topic"), options.text("partitions")
    )
    config = options.text("command-config")
    properties = {**({} if config is None else read_properties(config)), "client.id": "GetOffsetShell"}

    async def run_action(cluster: Cluster) -> int:
        exclude_internal = options.has("exclude-internal-topics")
        await report_offsets(cluster, wanted, timestamp, exclude_internal=exclude_internal)
        return 0

    return with_admin(options.text("bootstrap-server") or "", properties, run_action)


def _options(arguments: list[str]) -> Options:
    usage = Usage(__file__)
    if not arguments:
        usage.end(_ABOUT)

    try:
        options = usage.parse(arguments)
    except OptionFailure as failure:
        raise TerseFailure(str(failure)) from None

    usage.maybe_print_help_or_version(options, arguments, _ABOUT)
    usage.require(options, "bootstrap-server")
    error = bootstrap_error(options.text("bootstrap-server") or "")
    if error is not None:
        usage.end(error)
    if options.has("topic-partitions") and (options.has("topic") or options.has("partitions")):
        raise TerseFailure("--topic-partitions cannot be used with --topic or --partitions")
    return options


def _timestamp(text: str) -> int:
    """Parse a timestamp given as a number or as a name such as `latest`. Raises TerseFailure if invalid."""
    if text in _TIMES:
        return _TIMES[text]
    if not is_number(text, LONG):
        choices = " / ".join(f"{value} or {word}" for word, value in _TIMES.items())
        raise TerseFailure(
            f"Malformed time argument {text}. Please use {choices}, or a specified long format timestamp"
        )
    return int(text)
