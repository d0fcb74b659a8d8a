"""`ottla console-share-consumer`: print records from a share group (kafka-console-share-consumer.sh)."""

import sys
from typing import Final

from ottla.cli.clients.log_line import log
from ottla.cli.clients.opening import share_consumer
from ottla.cli.console_consumers.printer import Printer, run_until_terminated
from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace
from ottla.cli.kafka.console_share_consumer.options import ShareConsumerOptions
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.share_consumer import ShareConsumer
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord

_LOGGER: Final = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"
_TIMEOUT: Final = "org.apache.kafka.common.errors.TimeoutException"
_TERMINATING: Final = (ApiError, CallTimedOut, CorruptBatch, JavaException, InvalidRecord)
"""Errors that are logged and then stop the tool. The exit code is still 0."""


def run(arguments: list[str]) -> int:
    try:
        options = ShareConsumerOptions(arguments)
    except ToolExit as ended:
        return ended.code
    except JavaException as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1

    try:
        return run_until_terminated(_print_all(options, Printer(options.formatter)))
    except (ConfigException, JavaException) as error:
        log("ERROR", "Unknown error when running consumer: ", _LOGGER, error)
        return 1


async def _print_all(options: ShareConsumerOptions, printer: Printer) -> None:
    timeout_ms = options.timeout_ms
    async with share_consumer(options.properties, "console-share-consumer", options.topic or "") as client:
        try:
            while wanted := printer.wanted(options.max_messages):
                printer.flush()
                try:
                    records = await client.poll(max_records=wanted, timeout_ms=timeout_ms)
                    if not records:
                        raise JavaException(None, _TIMEOUT)
                except _TERMINATING as error:
                    log("ERROR", "Error processing message, terminating consumer process: ", _LOGGER, error)
                    return

                for record in records:
                    if not _process(client, options, printer, record):
                        return
        finally:
            printer.report(with_event=options.prints_events)


def _process(
    client: ShareConsumer[bytes | None, bytes | None],
    options: ShareConsumerOptions,
    printer: Printer,
    record: RawRecord,
) -> bool:
    """Print and acknowledge a record, returning False if standard output has been closed."""
    try:
        is_open = printer.print(record)
    except JavaException as error:
        if not options.rejects_errors:
            raise
        log("ERROR", "Error processing message, rejecting this message: ", _LOGGER, error)
        client.acknowledge(record, Acknowledgement.REJECT)
        return True

    client.acknowledge(record, options.acknowledgement)
    return is_open
