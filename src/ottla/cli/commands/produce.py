"""`ottla produce`: write records to a topic, with its schema if it has one."""

import os
import sys
from collections.abc import Iterator
from contextlib import nullcontext
from typing import Final

import click

from ottla.cli.toolkit.addresses import REGISTRY
from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.toolkit.name_completion import complete_topics
from ottla.cli.toolkit.options import pairs_option
from ottla.cli.toolkit.output import progress
from ottla.cli.toolkit.record_schemas import record_schemas
from ottla.client.blocking import Producer
from ottla.client.configuring.properties import client_properties
from ottla.client.serdes.serde import RegistryError
from ottla.overview.records.cursor import ReadRefused
from ottla.overview.records.drafts import Draft, encode
from ottla.overview.records.registered import Schemas
from ottla.overview.records.schema_use import parts_with_schema
from ottla.overview.topics import fetch_topics
from ottla.protocol.errors import AuthorizationFailed
from ottla.schemas.errors import Code

_LINE_BYTES_MAX: Final = 64 * 2**20


@click.command()
@cluster_options("TOPIC", complete_topics, is_change=True)
@click.option("--key", help="The key of all records.")
@click.option("--key-separator", help="Each line has a key, this separator, and a value.")
@pairs_option("--header", "headers", help="A header of all records.")
@REGISTRY.option
@click.option("--subject", help="The subject of the values' schema, instead of TOPIC-value.")
@click.option("--no-schema", is_flag=True, help="Write the lines unchanged, and ask no registry.")
def command(
    target: TargetCluster,
    topic: str,
    *,
    key: str | None,
    key_separator: str | None,
    headers: list[tuple[str, str]],
    subject: str | None,
    no_schema: bool,
) -> None:
    """Write each non-empty line of standard input to a topic, as one record.

    If the registry has the subject TOPIC-value or TOPIC-key, write that part as JSON: it is checked and
    encoded with the newest schema. The command stops at the first invalid line. A topic whose newest record
    has a schema id needs such a subject, or --no-schema.
    """
    if key is not None and key_separator:
        raise click.UsageError("Give either --key or --key-separator.")
    if no_schema and subject:
        raise click.UsageError("Give either --subject or --no-schema.")
    run_connected(target, lambda cluster: fetch_topics(cluster, topic))  # a typo must not create a topic
    schemas = Schemas(None) if no_schema else record_schemas(target)
    keys = _Serializer(schemas, f"{topic}-key")
    values = _Serializer(schemas, subject or f"{topic}-value")
    if subject and values.schema_id is None:
        raise click.ClickException(f"There is no subject {subject}. Check --subject and --registry.")
    if not no_schema:
        written = {"value": values} | ({"key": keys} if key is not None or key_separator else {})
        _check_schemas(target, topic, written)
    encoded_headers = [(name, os.fsencode(value)) for name, value in headers]
    count = 0
    if is_typed := sys.stdin.isatty():
        click.echo(f"Type one record per line, {values}. Ctrl+D ends the input.", err=True)
    with nullcontext() if is_typed else progress(f"Writing to {topic}"), _producer(target) as producer:
        write = producer.send if is_typed else producer.enqueue
        for number, line in _numbered_lines():
            try:
                key_data, value = _split(line, key, key_separator)
                write(topic, values(value), key=keys(key_data), headers=encoded_headers)
            except (ReadRefused, ValueError) as error:
                raise click.ClickException(
                    f"Line {number}: {error}\nRecords written before it: {count}"
                ) from None
            count += 1
    print(f"Wrote {count} record{'s' * (count != 1)} to {topic}, {values}.")


class _Serializer:
    """Encodes JSON with the newest schema of a subject. If the subject does not exist, data is unchanged."""

    def __init__(self, schemas: Schemas, subject: str) -> None:
        self._schemas = schemas
        self._subject = subject
        self.schema_id: int | None = None
        try:
            if schemas.registry is not None:
                (self.schema_id, _), _ = schemas.registry.latest_blocking(subject)
        except RegistryError as error:
            if error.error_code != Code.SUBJECT_NOT_FOUND:
                raise click.ClickException(
                    f"{error}\nName a registry with --registry, or add --no-schema."
                ) from None

    def __call__(self, data: bytes | None) -> bytes | None:
        if data is None or self.schema_id is None:
            return data
        return encode(Draft("schema", data.decode(), str(self.schema_id)), self._schemas)

    def __str__(self) -> str:
        return "without a schema" if self.schema_id is None else f"with the schema of {self._subject}"


def _check_schemas(target: TargetCluster, topic: str, written: dict[str, _Serializer]) -> None:
    """Refuse to write a `key` or a `value` without a schema, if the topic's consumers expect a schema id."""
    if not (plain := {part for part, serializer in written.items() if serializer.schema_id is None}):
        return
    remedy = "Name its registry with --registry URL, or its --subject. To write plain data, add --no-schema."
    try:
        registered = run_connected(target, lambda cluster: parts_with_schema(cluster, topic))
    except (AuthorizationFailed, ReadRefused) as error:
        raise click.ClickException(f"Can't check whether {topic} uses schemas: {error}\n{remedy}") from None
    if parts := sorted(plain & registered):
        raise click.ClickException(f"The newest {parts[-1]} in {topic} has a schema id.\n{remedy}")


def _producer(target: TargetCluster) -> Producer:
    try:
        return Producer(bootstrap_servers=target.bootstrap, properties=client_properties(target.properties()))
    except ValueError as error:
        raise click.ClickException(str(error)) from None


def _numbered_lines() -> Iterator[tuple[int, bytes]]:
    """Yield the non-empty lines of standard input, without their line endings."""
    for number, line in enumerate(iter(lambda: sys.stdin.buffer.readline(_LINE_BYTES_MAX), b""), start=1):
        if len(line) == _LINE_BYTES_MAX:
            raise click.ClickException(f"Line {number} is too long for a record.")
        if content := line.removesuffix(b"\n").removesuffix(b"\r"):
            yield number, content


def _split(line: bytes, key: str | None, separator: str | None) -> tuple[bytes | None, bytes]:
    """Return the key and the value of a line. Raises ValueError."""
    if not separator:
        return None if key is None else os.fsencode(key), line
    key_data, found, value = line.partition(os.fsencode(separator))
    if not found:
        raise ValueError(f"The key separator {separator!r} is missing.")
    return key_data, value
