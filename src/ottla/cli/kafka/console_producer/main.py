"""`ottla console-producer`: write lines from standard input to a topic (kafka-console-producer.sh)."""

import asyncio
import sys
from collections.abc import Callable
from functools import partial
from itertools import count

from ottla.cli.clients.log_line import log
from ottla.cli.clients.opening import producer
from ottla.cli.clients.producer_properties import is_idempotent
from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace
from ottla.cli.java.joptsimple import OptionFailure
from ottla.cli.kafka.console_producer.line_reader import Line, LineReader
from ottla.cli.kafka.console_producer.options import ProducerOptions
from ottla.cli.kafka.console_producer.standard_input import arriving_lines
from ottla.client import Producer, RecordMetadata
from ottla.config.config_exception import ConfigException
from ottla.config.text_files import InvalidFile, decode_text
from ottla.protocol.errors import ApiError

_CALLBACK = "org.apache.kafka.clients.producer.internals.ErrorLoggingCallback"


def run(arguments: list[str]) -> int:
    try:
        _produce(ProducerOptions(arguments))
    except ToolExit as ended:
        return ended.code
    except OptionFailure as failure:
        sys.stderr.write(f"{failure}\n")
        return 1
    except (JavaException, ConfigException) as failure:
        sys.stderr.write(format_stack_trace(failure))
        return 1
    return 0


def _produce(options: ProducerOptions) -> None:
    reader = LineReader(options.reader_properties()).read if options.reads_lines else _schema_reader(options)
    properties = options.properties()
    if "transactional.id" in properties.given:
        raise JavaException(
            "Cannot perform 'send' before completing a call to initTransactions when transactions are "
            "enabled.",
            "java.lang.IllegalStateException",
        )
    is_idempotent(properties)

    asyncio.run(_Session(options, properties.given, reader).run())


def _schema_reader(options: ProducerOptions) -> Callable[[str], Line]:
    """Return a reader that encodes JSON input using registered schemas.

    Keys are encoded only if `key.schema*` is set.
    """
    from ottla.cli.tool_formats.registered_json import RegisteredJson, kind_of

    if (kind := kind_of(options.reader_class, "Reader")) is None:
        raise JavaException(options.reader_class, "java.lang.ClassNotFoundException")

    properties = options.reader_properties()
    reader = LineReader(properties)
    registered = RegisteredJson(properties)

    has_key_schema = any(name.startswith("key.schema") for name in properties)
    for part in ("key", "value") if has_key_schema else ("value",):
        registered.prepare(kind, options.topic, part)

    def read(text: str) -> Line:
        key, value, headers = reader.read(text)
        return Line(registered.encode("key", key), registered.encode("value", value), headers)

    return read


class _Session:
    """A single run of the console producer, which sends each input line as a record."""

    def __init__(
        self, options: ProducerOptions, properties: dict[str, str], reader: Callable[[str], Line]
    ) -> None:
        self._topic = options.topic
        self._is_sync = options.sync
        self._reader = reader
        self._properties = properties | {"bootstrap.servers": options.bootstrap}
        self._prompt = sys.stdin.isatty() and sys.stdout.isatty()

    async def run(self) -> None:
        async with producer(self._properties, "console-producer") as client:
            numbers = count(1)
            try:
                self._print_prompt()
                async for lines in arriving_lines():
                    for line in lines:
                        await self._send(client, self._reader(_decode(line, next(numbers))))
                        self._print_prompt()
            except JavaException as failure:
                # Report the invalid line now, before the records from earlier lines are flushed.
                sys.stderr.write(format_stack_trace(failure))
                raise ToolExit(1) from failure

    def _print_prompt(self) -> None:
        if self._prompt:
            sys.stdout.write(">")
            sys.stdout.flush()

    async def _send(self, client: Producer, line: Line) -> None:
        topic = self._topic
        try:
            if self._is_sync:
                await client.send(topic, line.value, key=line.key, headers=line.headers)
            else:
                on_delivery = partial(_log_if_failed, topic, line)
                await client.enqueue(
                    topic, line.value, key=line.key, headers=line.headers, on_delivery=on_delivery
                )
        except ApiError as error:
            if self._is_sync:
                trace = format_stack_trace(error)
                raise JavaException(trace.rstrip("\n"), "java.util.concurrent.ExecutionException") from error
            _log_send_error(topic, line, error)


def _decode(line: bytes, number: int) -> str:
    try:
        return decode_text(line, "The input", line_number=number)
    except InvalidFile as error:
        written = " The lines before it were sent." if number > 1 else ""
        raise JavaException(f"{error}{written}", "java.io.IOException") from None


def _log_if_failed(topic: str, line: Line, result: RecordMetadata | ApiError) -> None:
    if isinstance(result, ApiError):
        _log_send_error(topic, line, result)


def _log_send_error(topic: str, line: Line, error: ApiError) -> None:
    key = _size(line.key)
    value = _size(line.value)
    message = f"Error when sending message to topic {topic} with key: {key}, value: {value} with error:"
    log("ERROR", message, _CALLBACK, error)


def _size(data: bytes | None) -> str:
    return "null" if data is None else f"{len(data)} bytes"
