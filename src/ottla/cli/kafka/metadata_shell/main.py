"""`ottla metadata-shell`: browse a metadata snapshot like a file system (kafka-metadata-shell.sh)."""

import sys
from argparse import Namespace

from ottla.cli.java.exceptions import (
    JavaException,
    ToolExit,
    execution_failure,
    format_stack_trace,
    message_of,
)
from ottla.cli.tool_formats.tool_parser import ToolParser
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.metadata.record import ReplayError


def run(arguments: list[str]) -> int:
    try:
        given = _parse(arguments)
        _show(given)
    except ToolExit as ended:
        return ended.code
    except (CorruptBatch, JavaException, InvalidRecord, ProtocolError, ReplayError) as error:
        failure = execution_failure(error)
        sys.stderr.write(f"Unexpected error: {message_of(failure)}\n{format_stack_trace(failure)}")
        return 1
    return 0


def _parse(arguments: list[str]) -> Namespace:
    parser = ToolParser("kafka-metadata-shell", description="The Apache Kafka metadata shell")
    parser.add_argument("--snapshot", "-s", required=True, help="The metadata snapshot file to read.")
    parser.add_argument("command", nargs="*", default=[], help="The command to run.")
    return parser.parse_intermixed(arguments)


def _show(given: Namespace) -> None:
    from ottla.cli.kafka.metadata_shell.commands import Session, execute
    from ottla.cli.kafka.metadata_shell.image_tree import tree
    from ottla.cli.kafka.metadata_shell.reading import read_image

    if given.command:
        session = Session(tree(read_image(given.snapshot)))
        sys.stdout.writelines(f"{line}\n" for line in execute(session, given.command))
        return

    from ottla.cli.kafka.metadata_shell.prompt import run_prompt

    sys.stdout.write("Loading...\n")
    root = tree(read_image(given.snapshot))
    sys.stdout.write("Starting...\n")
    run_prompt(root)
