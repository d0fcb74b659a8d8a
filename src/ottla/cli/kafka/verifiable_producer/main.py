"""`ottla verifiable-producer`: write numbers and print each result as JSON (kafka-verifiable-producer.sh)."""

import asyncio
import sys
from argparse import Namespace
from typing import TYPE_CHECKING

from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace
from ottla.cli.load_tools.verifiable_clients import client_parser, command_config
from ottla.cli.tool_formats.tool_parser import ToolParser, int32, int64
from ottla.config.config_exception import ConfigException

if TYPE_CHECKING:
    from ottla.cli.kafka.verifiable_producer.sending import ProducerParameters


def run(arguments: list[str]) -> int:
    from ottla.cli.kafka.verifiable_producer.sending import send_numbers

    parser = _parser()
    if not arguments:
        parser.print_help()
        return 0

    try:
        given = parser.parse(arguments)
        properties = {
            "bootstrap.servers": given.bootstrap_server,
            "acks": given.acks,
            "retries": "0",
            **command_config(parser, given, "producer.config"),
        }
        asyncio.run(send_numbers(_task(given), properties))
    except ToolExit as ended:
        return ended.code
    except (ConfigException, JavaException) as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1
    return 0


def _parser() -> ToolParser:
    parser = client_parser(
        "verifiable-producer",
        "This tool produces increasing integers to a topic, and prints as JSON which messages have been "
        "acknowledged and which have not.",
    )
    add = parser.add_argument
    add(
        "--throughput",
        type=int32,
        default=-1,
        help="The maximum rate in messages/sec. Default: -1, no limit.",
    )
    add("--acks", choices=("0", "1", "-1"), default="-1", help="Acks required on each message. Default: -1.")
    add("--producer.config", metavar="FILE", help="(DEPRECATED) Use --command-config instead.")
    add("--message-create-time", type=int64, default=-1, help="The first timestamp, in ms since the epoch.")
    add("--value-prefix", type=int32, help="Each value begins with this number and a dot.")
    add("--repeating-keys", type=int32, help="Keys count from 0 up to this number (exclusive), and repeat.")
    return parser


def _task(given: Namespace) -> "ProducerParameters":
    from ottla.cli.kafka.verifiable_producer.sending import ProducerParameters

    stamp_ms = given.message_create_time
    return ProducerParameters(
        topic=given.topic,
        records=given.max_messages,
        rate=given.throughput,
        first_stamp_ms=None if stamp_ms == -1 else stamp_ms,
        value_prefix=given.value_prefix,
        repeating_keys=given.repeating_keys,
    )
