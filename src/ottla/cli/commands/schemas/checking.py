"""`ottla schemas check`: check the topic types in user code against a registry, without changing it."""

import os
import sys
from collections.abc import Iterator
from importlib import import_module
from typing import Any

import click

from ottla.cli.commands.schemas.commands import find_schema_problems, format_verdict
from ottla.cli.commands.schemas.running import Output, with_registry
from ottla.client.schemas.local_check import find_incompatibilities
from ottla.client.schemas.rest_client import RegistryClient, SchemaResponse
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.serde import RegistryError, all_schema_serdes
from ottla.client.topic import Topic
from ottla.schemas.errors import Code
from ottla.schemas.schema import Reference, SchemaDefinition


@click.command()
@click.argument("topics", nargs=-1, required=True, metavar="MODULE[:TOPIC]...")
@with_registry
def check(client: RegistryClient, topics: tuple[str, ...]) -> Output:
    """Check the topic types in your code for schema compatibility."""
    results: dict[str, list[str]] = {}
    for name in topics:
        schemas = [pair for topic in _topics(name) for pair in _schemas_of(topic)]
        if not schemas:
            raise ValueError(f"{name} has no Topic whose key or value has a schema, such as JsonSchema(…).")
        for subject, schema in schemas:
            _check(client, subject, schema, results)

    lines = [line for subject, problems in results.items() for line in format_verdict(subject, problems)]
    as_json = [{"subject": subject, "problems": problems} for subject, problems in results.items()]
    return Output(lines, as_json, any(results.values()))


def _check(
    client: RegistryClient, subject: str, schema: ResolvedSchema, results: dict[str, list[str]]
) -> SchemaResponse | None:
    """Check a schema and its references, and add any problems to `results`.

    Return the schema's version if it is already registered.
    """
    registered = {name: _check(client, name, referenced, results) for name, referenced in schema.references}
    problems = results.setdefault(subject, [])
    if not all(registered.values()):
        problems += find_incompatibilities(client, subject, schema, {})
        return None

    references = tuple(
        Reference(name, name, response.version) for name, response in registered.items() if response
    )
    request = SchemaDefinition(kind=schema.kind, text=schema.text, references=references)
    try:
        return client.look_up(subject, request, normalize=False)
    except RegistryError as error:
        if error.error_code not in (Code.SUBJECT_NOT_FOUND, Code.SCHEMA_NOT_FOUND):
            raise

    problems += [
        problem for problem in find_schema_problems(client, subject, request) if problem not in problems
    ]
    return None


def _schemas_of(topic: Topic[Any, Any]) -> Iterator[tuple[str, ResolvedSchema]]:
    for part, outer in (("key", topic.key), ("value", topic.value)):
        for serde in all_schema_serdes(outer):
            for alternative in getattr(serde, "serdes", [serde]):
                yield alternative.subject(f"{topic.name}-{part}"), alternative.schema


def _topics(name: str) -> list[Topic[Any, Any]]:
    module_name, _, attribute = name.partition(":")
    sys.path.insert(0, os.getcwd())
    try:
        namespace = vars(import_module(module_name.removesuffix(".py").replace("/", ".")))
    except (Exception, SystemExit) as error:  # noqa: BLE001  # importing a module can raise anything
        raise ValueError(
            f"The module {module_name} can't be imported: {type(error).__name__}: {error}"
        ) from None

    return [
        value
        for key, value in namespace.items()
        if isinstance(value, Topic) and attribute in ("", key, value.name)
    ]
