"""`ottla verifiable-share-consumer`: print a share group's events (kafka-verifiable-share-consumer.sh)."""

import asyncio
import sys
from typing import Final

from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, format_stack_trace
from ottla.cli.load_tools.verifiable_clients import client_parser, command_config
from ottla.cli.tool_formats.tool_parser import ToolParser
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.config.config_exception import ConfigException

_MODES: Final = ("AUTO", "ASYNC", "SYNC")
_MODE_CLASS: Final = "org.apache.kafka.tools.VerifiableShareConsumer.AcknowledgementMode"
_TYPE_CLASS: Final = "org.apache.kafka.clients.consumer.AcknowledgeType"
_TYPES: Final = ("ACCEPT", "RELEASE", "REJECT", "RENEW")


def run(arguments: list[str]) -> int:
    from ottla.cli.kafka.verifiable_share_consumer.consuming import ShareConsumerParameters, consume

    parser = _parser()
    if not arguments:
        parser.print_help()
        return 0

    try:
        given = parser.parse(arguments)
        mode = _choice(given.acknowledgement_mode or "auto", _MODES, _MODE_CLASS)
        pattern = _pattern(parser, given.ack_pattern, mode)
        task = ShareConsumerParameters(
            topic=given.topic,
            records=given.max_messages,
            commits=mode != "AUTO",
            verbose=given.verbose,
            offset_reset=given.offset_reset_strategy.lower(),
            pattern=pattern,
        )
        properties = command_config(parser, given) | {
            "group.id": given.group_id,
            "bootstrap.servers": given.bootstrap_server,
        }
        asyncio.run(consume(task, properties))
    except ToolExit as ended:
        return ended.code
    except (ConfigException, JavaException) as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1
    return 0


def _parser() -> ToolParser:
    parser = client_parser(
        "verifiable-share-consumer",
        "This tool consumes messages from a topic in a share group, and prints events as JSON.",
    )
    add = parser.add_argument
    add("--group-id", required=True, help="The group id of the share group.")
    add("--verbose", action="store_true", help="Print each consumed record.")
    add("--acknowledgement-mode", help="auto (the default), sync or async.")
    add(
        "--ack-pattern",
        default="",
        help="A comma-separated cycle of accept, release, reject and renew. A record's offset modulo the "
        "length of the cycle selects its entry. After renew, the next delivery takes the following entry. "
        "Requires the acknowledgement mode sync or async.",
    )
    add("--offset-reset-strategy", default="", help="earliest or latest.")
    return parser


def _pattern(parser: ToolParser, text: str, mode: str) -> list[Acknowledgement]:
    """Parse `--ack-pattern`, and exit if the pattern would renew every record forever."""
    words = text.split(",") if text else []
    kinds = [Acknowledgement[_choice(word.strip(), _TYPES, _TYPE_CLASS)] for word in words]
    if kinds and mode == "AUTO":
        parser.error("--ack-pattern requires --acknowledgement-mode to be 'sync' or 'async', not 'auto'")
    if kinds and set(kinds) == {Acknowledgement.RENEW}:
        parser.error(
            "--ack-pattern must contain at least one non-RENEW type; a pattern of only 'renew' would "
            "re-deliver every record indefinitely without ever resolving it"
        )
    return kinds


def _choice(text: str, choices: tuple[str, ...], java_class: str) -> str:
    """Return `text` in upper case, raising IllegalArgument if it isn't one of `choices`."""
    if text.upper() not in choices:
        raise IllegalArgument(f"No enum constant {java_class}.{text.upper()}")
    return text.upper()
