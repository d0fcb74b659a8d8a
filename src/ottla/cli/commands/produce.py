"""`ottla produce`: write records to a topic, using its schema if it has one."""

import json
import os
import sys
from codecs import BOM_UTF8
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import click
from msgspec import Struct

from ottla.cli.targets.addresses import REGISTRY
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.name_completion import complete_topics
from ottla.cli.targets.permissions import describe_denial, explaining_denial
from ottla.cli.targets.record_schemas import record_schemas
from ottla.cli.terminal.options import pairs_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, progress, progress_bar
from ottla.client.blocking import Producer
from ottla.client.configuring.properties import client_properties
from ottla.client.serdes.serde import RegistryError
from ottla.config.text_files import LINE_BYTES_MAX, InvalidFile, decode_text, describe_long_line
from ottla.host.windows import END_OF_INPUT
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.drafts import Draft, encode
from ottla.overview.records.export import ExportedPart, ExportedRecord, parse_json_line
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.schema_use import parts_with_schema
from ottla.overview.records.tombstones import plan_tombstones
from ottla.overview.topics import fetch_topics
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import AuthorizationFailed, RecordTooLarge
from ottla.schemas.errors import Code

_REMEDY: Final = "Specify a registry with --registry URL, or a --subject. For plain data, add --no-schema."
_READ_BYTES: Final = 2**20
"""Each read passes the GIL to the producer's thread, which is costly if it only has a few records to take."""


@click.command()
@cluster_options("TOPIC", complete_topics, is_change=True)
@click.option("--key", "-k", help="The key to use for every record.")
@click.option("--key-separator", help="Split each line into a key and a value at this separator.")
@pairs_option("--header", "-H", "headers", help="A header to add to every record.")
@REGISTRY.option
@click.option("--subject", help="The value schema's subject. Default: TOPIC-value.")
@click.option("--no-schema", is_flag=True, help="Write the lines unchanged, without contacting a registry.")
@click.option("--tombstone", is_flag=True, help="Write a null value for --key, or for the key in each line.")
@click.option(
    "--json",
    "as_json",
    is_flag=True,
    help="Read records in the tail --json format, and print the result as JSON.",
)
def command(
    target: TargetCluster,
    topic: str,
    *,
    headers: list[tuple[str, str]],
    subject: str | None,
    no_schema: bool,
    **layout: Any,
) -> int:
    """Write each non-empty line of standard input to a topic as a record.

    The input must be UTF-8 text, unless you pass --no-schema.

    If the registry has a TOPIC-value or TOPIC-key subject, enter the value or key as JSON. It is validated
    and encoded with the latest schema, and the command stops at the first invalid line. If the topic's newest
    record has a schema id, the subject must exist. Pass --no-schema to skip this check.

    A tombstone is written to its key's default partition and to any other partition that contains the key.
    The exit code is 3 if the command can't read the whole topic to find those partitions.
    """
    source = _Input(**layout)
    if no_schema and subject:
        raise click.UsageError("Specify either --subject or --no-schema.")
    with explaining_denial(target, topic, Operation.WRITE):
        # Make sure that a typo doesn't create a topic.
        run_connected(target, lambda cluster: fetch_topics(cluster, topic))

    schemas = None if no_schema else record_schemas(target)
    keys = _Serializer(schemas, f"{topic}-key")
    values = _Serializer(schemas, subject or f"{topic}-value")
    if subject and values.schema_id is None:
        raise click.ClickException(f"There is no subject {subject}. Check --subject and --registry.")
    if not no_schema:
        written = ({} if source.tombstone else {"value": values}) | ({"key": keys} if source.has_keys else {})
        _check_schemas(target, topic, written)

    encoded_headers = [(name, os.fsencode(value)) for name, value in headers]
    if source.tombstone:
        deleted = _read_keys(source.key, keys, is_text=not no_schema)
        return _write_tombstones(target, topic, deleted, headers=encoded_headers)

    count = 0
    if is_typed := sys.stdin.isatty():
        click.echo(f"Type one record per line, {values}. {END_OF_INPUT} ends the input.", err=True)
    with nullcontext() if is_typed else progress(f"Writing to {topic}"), _producer(target, topic) as producer:
        write = producer.send if is_typed else producer.enqueue
        for line in _numbered_lines():
            try:
                if not no_schema:
                    line.check_text()
                record = source.parse(line.content)
                write(
                    topic,
                    values(record.value),
                    key=keys(record.key),
                    headers=[*record.headers, *encoded_headers],
                    timestamp_ms=record.timestamp_ms,
                )
            except (ReadRefused, RecordTooLarge, ValueError) as error:
                raise click.ClickException(
                    f"{line.explain(error)}\nRecords written before it: {count}"
                ) from None
            count += 1

    if source.as_json:
        print(json.dumps({"status": "done", "cluster": target.bootstrap, "topic": topic, "records": count}))
    else:
        print(f"Wrote {count} record{'s' * (count != 1)} to {topic}, {values}.")
    return 0


@dataclass(frozen=True, slots=True)
class _Input:
    """The options that determine how each input line is parsed."""

    key: str | None
    key_separator: str | None
    tombstone: bool
    as_json: bool

    def __post_init__(self) -> None:
        if (self.key is not None or self.tombstone) + bool(self.key_separator) + self.as_json > 1:
            raise click.UsageError(
                "--json and --key-separator can't be combined with each other or with --key or --tombstone."
            )

    @property
    def has_keys(self) -> bool:
        return self.key is not None or bool(self.key_separator) or self.tombstone or self.as_json

    def parse(self, line: bytes) -> ExportedRecord:
        """Parse an input line into a record, or raise ValueError."""
        if self.as_json:
            return parse_json_line(line)

        key = None if self.key is None else os.fsencode(self.key)
        if self.key_separator:
            key, found, line = line.partition(os.fsencode(self.key_separator))
            if not found:
                raise ValueError(f"The key separator {self.key_separator!r} is missing.")
        return ExportedRecord(ExportedPart(key), ExportedPart(line))


class _Serializer:
    """Encodes JSON with a subject's latest schema, or passes data through if there is no such subject."""

    def __init__(self, schemas: Schemas | None, subject: str) -> None:
        """Look up the subject's latest schema. `schemas` is None if the user asked for plain data."""
        self._schemas = schemas
        self._subject = subject
        self.schema_id: int | None = None
        if schemas is None or schemas.registry is None:
            return

        try:
            (self.schema_id, _), _ = schemas.registry.latest_blocking(subject)
        except RegistryError as error:
            if error.error_code != Code.SUBJECT_NOT_FOUND and not schemas.is_absent(error):
                raise click.ClickException(
                    f"{error}\nSpecify a registry with --registry, or add --no-schema."
                ) from None

    def __call__(self, part: ExportedPart) -> bytes | None:
        if part.data is None or self._schemas is None:
            return part.data
        if self.schema_id is None:
            if part.needs_schema:
                raise ValueError(f"The record needs the subject {self._subject}. {_REMEDY}")
            return part.data
        return encode(Draft("schema", part.data.decode(), str(self.schema_id)), self._schemas)

    def __str__(self) -> str:
        return "without a schema" if self.schema_id is None else f"with the schema of {self._subject}"


def _check_schemas(target: TargetCluster, topic: str, written: dict[str, _Serializer]) -> None:
    """Refuse to write plain keys or values to a topic whose consumers expect a schema id."""
    if not (plain := {part for part, serializer in written.items() if serializer.schema_id is None}):
        return

    try:
        registered = run_connected(target, lambda cluster: parts_with_schema(cluster, topic))
    except AuthorizationFailed:
        denial = describe_denial(target, topic, Operation.READ, subject="The check")
        raise click.ClickException(f"Can't check whether {topic} uses schemas. {denial}\n{_REMEDY}") from None
    except ReadRefused as error:
        raise click.ClickException(f"Can't check whether {topic} uses schemas: {error}\n{_REMEDY}") from None

    if parts := sorted(plain & registered):
        remedy = f"{_REMEDY} {target.explain_withheld_default(REGISTRY)}".rstrip()
        raise click.ClickException(f"The newest {parts[-1]} in {topic} has a schema id.\n{remedy}")


def _read_keys(key: str | None, serialize: _Serializer, *, is_text: bool) -> list[bytes]:
    """Return the encoded keys: the `--key` value if there is one, otherwise one key per input line."""
    if key is None and sys.stdin.isatty():
        click.echo(f"Type one key per line, {serialize}. {END_OF_INPUT} ends the input.", err=True)

    keys = []
    for line in _numbered_lines() if key is None else [_Line(1, os.fsencode(key), is_whole_input=False)]:
        try:
            if is_text:
                line.check_text()
            keys.append(serialize(ExportedPart(line.content)) or b"")
        except (ReadRefused, ValueError) as error:
            raise click.ClickException(f"{line.explain(error)}\nNothing was written.") from None
    return keys


def _write_tombstones(
    target: TargetCluster, topic: str, keys: list[bytes], *, headers: list[tuple[str, bytes]]
) -> int:
    """Find the partitions that need tombstones for the keys, write them, and return the exit code."""
    with (
        explaining_denial(target, topic, Operation.READ),
        progress_bar(f"Finding the keys in {topic}") as on_progress,
    ):
        plan = run_connected(target, lambda cluster: plan_tombstones(cluster, topic, keys, on_progress))

    with progress(f"Writing to {topic}"), _producer(target, topic) as producer:
        for key, partitions in plan.partitions.items():
            for partition in partitions:
                producer.enqueue(topic, None, key=key, headers=headers, partition=partition)

    count = sum(map(len, plan.partitions.values()))
    print(f"Wrote {count} tombstone{'s' * (count != 1)} to {topic}.")
    if plan.gaps:
        advice = "Keys may remain in some partitions. Repeat the command when you can read the whole topic."
        click.echo("\n".join([*plan.gaps, advice]), err=True)
    return EXIT_PROBLEMS if plan.gaps else 0


@contextmanager
def _producer(target: TargetCluster, topic: str) -> Iterator[Producer]:
    try:
        producer = Producer(
            bootstrap_servers=target.bootstrap, properties=client_properties(target.properties())
        )
    except ValueError as error:
        raise click.ClickException(str(error)) from None
    with explaining_denial(target, topic, Operation.WRITE), producer:
        yield producer


class _Line(Struct, frozen=True):
    """An input line, without its line ending."""

    number: int
    content: bytes
    is_whole_input: bool
    """Whether the input has no line feed at all."""

    def check_text(self) -> None:
        """Raise InvalidFile if consumers would misread the line."""
        try:
            decode_text(self.content, "The input", line_number=self.number)
        except InvalidFile as error:
            raise InvalidFile(f"{error} For binary data, add --no-schema.") from None

        # Carriage returns separate the lines of some files, but also the segments of one HL7 message.
        if self.is_whole_input and b"\r" in self.content and b"MSH|" not in self.content:
            raise InvalidFile(
                "The input has carriage returns, but no line feeds. Save it with LF or CRLF line endings, "
                "or add --no-schema to write it as one record."
            )

    def explain(self, error: Exception) -> str:
        return str(error) if isinstance(error, InvalidFile) else f"Line {self.number}: {error}"


def _numbered_lines() -> Iterator[_Line]:
    """Yield the non-empty lines of standard input, without a leading byte order mark."""
    with open(sys.stdin.fileno(), "rb", _READ_BYTES, closefd=False) as stdin:
        for number, line in enumerate(iter(partial(stdin.readline, LINE_BYTES_MAX), b""), start=1):
            if len(line) == LINE_BYTES_MAX:
                raise click.ClickException(describe_long_line(number))
            content = line.removesuffix(b"\n").removesuffix(b"\r")
            if number == 1:
                content = content.removeprefix(BOM_UTF8)
            if content:
                yield _Line(number, content, is_whole_input=number == 1 and not line.endswith(b"\n"))
