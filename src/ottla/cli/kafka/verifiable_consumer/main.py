"""`ottla verifiable-consumer`: read a topic and print each event as JSON (kafka-verifiable-consumer.sh)."""

import asyncio
import sys
from argparse import Namespace
from typing import Final

from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace
from ottla.cli.load_tools.verifiable_clients import client_parser, command_config
from ottla.cli.tool_formats.tool_parser import ToolParser, int32
from ottla.config.config_exception import ConfigException

_RANGE: Final = "org.apache.kafka.clients.consumer.RangeAssignor"


def run(arguments: list[str]) -> int:
    from ottla.cli.kafka.verifiable_consumer.consuming import ConsumerParameters, consume

    parser = _parser()
    if not arguments:
        parser.print_help()
        return 0

    try:
        given = parser.parse(arguments)
        task = ConsumerParameters(
            topic=given.topic,
            records=given.max_messages,
            commits=not given.enable_autocommit,
            verbose=given.verbose,
            close_timeout_s=given.close_timeout / 1000,
        )
        properties = command_config(parser, given, "consumer.config") | _properties(given)
        asyncio.run(consume(task, properties))
    except ToolExit as ended:
        return ended.code
    except (ConfigException, JavaException) as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1
    return 0


def _parser() -> ToolParser:
    parser = client_parser(
        "verifiable-consumer",
        "This tool consumes messages from a topic, and prints events as JSON: group rebalances, received "
        "messages and committed offsets.",
    )
    add = parser.add_argument
    add("--group-protocol", help="classic (the default) or consumer.")
    add("--group-remote-assignor", help="Group remote assignor; only used if the group protocol is consumer.")
    add("--group-id", required=True, help="The group id of the consumer group.")
    add("--group-instance-id", help="A unique identifier of the consumer instance.")
    add("--session-timeout", type=int32, help="In ms. Not supported if the group protocol is consumer.")
    add("--verbose", action="store_true", help="Print each consumed record.")
    add("--enable-autocommit", action="store_true", help="Commit offsets automatically.")
    add("--close-timeout", type=int32, default=30_000, help="Timeout for closing in ms. Default: 30000.")
    add("--reset-policy", help="earliest (the default), latest or none.")
    add("--assignment-strategy", help=f"Only used if the group protocol is classic. Default: {_RANGE}.")
    add("--consumer.config", metavar="FILE", help="(DEPRECATED) Use --command-config instead.")
    return parser


def _properties(given: Namespace) -> dict[str, str]:
    properties = {
        "bootstrap.servers": given.bootstrap_server,
        "group.id": given.group_id,
        "group.protocol": given.group_protocol or "classic",
        "enable.auto.commit": str(given.enable_autocommit).lower(),
        "auto.offset.reset": given.reset_policy or "earliest",
        "partition.assignment.strategy": given.assignment_strategy or _RANGE,
    }

    if given.group_instance_id is not None:
        properties["group.instance.id"] = given.group_instance_id
    if given.session_timeout is not None:
        properties["session.timeout.ms"] = str(given.session_timeout)
    return properties
