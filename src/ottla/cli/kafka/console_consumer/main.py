"""`ottla console-consumer`: read topics and print their records (kafka-console-consumer.sh)."""

import re
import sys

from ottla.cli.clients.log_line import log
from ottla.cli.clients.opening import consumer
from ottla.cli.console_consumers.printer import Printer, run_until_terminated
from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace
from ottla.cli.java.joptsimple import OptionFailure
from ottla.cli.java.regex import java_pattern
from ottla.cli.kafka.console_consumer.options import ConsumerOptions
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.fetcher import NoOffsetForPartition, OffsetOutOfRange
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.settings import EARLIEST, LATEST
from ottla.config.config_exception import ConfigException
from ottla.host.entropy import SystemEntropy
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord

_TIMEOUT = "org.apache.kafka.common.errors.TimeoutException"
_LOGGER = "org.apache.kafka.tools.consumer.ConsoleConsumer"
_TERMINATING = (
    ApiError,
    CorruptBatch,
    JavaException,
    InvalidRecord,
    NoOffsetForPartition,
    OffsetOutOfRange,
)
"""Errors that are logged and then stop the tool. The exit code is still 0."""
_NEW_PROTOCOL = (
    "The consumer rebalance protocol (KIP-848) is production-ready! Set group.protocol=consumer to try it "
    "out. See https://kafka.apache.org/documentation/#consumer_rebalance_protocol\n"
)


def run(arguments: list[str]) -> int:
    try:
        options = ConsumerOptions(arguments, SystemEntropy())
    except ToolExit as ended:
        return ended.code
    except JavaException as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1

    try:
        return _consume(options)
    except (JavaException, ConfigException, OptionFailure) as error:
        log("ERROR", "Unknown error when running consumer: ", _LOGGER, error)
        return 1


def _consume(options: ConsumerOptions) -> int:
    session = _Session(options)
    try:
        return run_until_terminated(session.run())
    finally:
        if session.is_started:
            session.printer.report(with_event=options.prints_events)


class _Session:
    """A single run of the console consumer, which polls for records and prints them."""

    def __init__(self, options: ConsumerOptions) -> None:
        self._options = options
        self.printer = Printer(options.formatter)
        self.is_started = False

    async def run(self) -> None:
        options = self._options
        properties = options.properties | {"bootstrap.servers": options.bootstrap}
        if options.partition is None:
            async with consumer(properties, "console-consumer", self._topics()) as client:
                self._recommend_protocol()
                await self._print_all(client)
        else:
            async with consumer(properties, "console-consumer", ()) as client:
                self._assign(client, TopicPartition(options.topic or "", options.partition))
                await self._print_all(client)

    def _topics(self) -> str | re.Pattern[str]:
        try:
            return self._options.topic or java_pattern(self._options.include or "")
        except JavaException:
            self._recommend_protocol()  # Kafka's tool prints this before it parses the pattern
            raise

    def _recommend_protocol(self) -> None:
        if self._options.properties.get("group.protocol", "classic").lower() == "classic":
            sys.stderr.write(_NEW_PROTOCOL)

    def _assign(self, client: Consumer, partition: TopicPartition) -> None:
        client.assign([partition])
        if self._options.offset == EARLIEST:
            client.seek_to_beginning(partition)
        elif self._options.offset == LATEST:
            client.seek_to_end(partition)
        else:
            client.seek(partition, self._options.offset)

    async def _print_all(self, client: Consumer) -> None:
        self.is_started = True
        while wanted := self.printer.wanted(self._options.max_messages):
            self.printer.flush()
            try:
                records = await client.poll(max_records=wanted, timeout_ms=self._options.timeout_ms)
                if not records:
                    raise JavaException(None, _TIMEOUT)
            except _TERMINATING as error:
                log("ERROR", "Error processing message, terminating consumer process: ", _LOGGER, error)
                return

            for record in records:
                if not self._print(record):
                    return

    def _print(self, record: RawRecord) -> bool:
        """Print a record, returning False if standard output has been closed."""
        try:
            return self.printer.print(record)
        except JavaException as error:
            if not self._options.skips_errors:
                raise
            log("ERROR", "Error processing message, skipping this message: ", _LOGGER, error)
        return True
