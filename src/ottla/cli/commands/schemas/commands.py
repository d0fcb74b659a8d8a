"""The subcommands of `ottla schemas` that work with subjects."""

from difflib import unified_diff
from functools import partial
from pathlib import Path

import click
from msgspec import to_builtins

from ottla.cli.commands.schemas.running import Output, with_registry
from ottla.cli.terminal.output import Screen, table, wrap_paragraph
from ottla.client.schemas.rest_client import RegistryClient, SchemaResponse, subject_path
from ottla.client.schemas.schema import KINDS_BY_SUFFIX, format_schema_lines
from ottla.client.serdes.serde import RegistryError
from ottla.config.text_files import read_text_file
from ottla.ottla_command import ottla_command
from ottla.schemas.errors import Code
from ottla.schemas.schema import LATEST, Reference, SchemaDefinition
from ottla.schemas.subjects.config import LEVELS


@click.command("list")
@with_registry
def list_subjects(client: RegistryClient) -> Output:
    """List all subjects (the default)."""
    keys = ("subject", "schemaType", "version", "id")
    latest = [{"schemaType": "AVRO", **schema} for schema in client.call("GET", "/schemas?latestOnly=true")]
    rows = [[schema[key] for key in keys] for schema in latest]
    empty = (
        f"The registry has no schemas. To add one: {ottla_command('schemas', 'register', 'SUBJECT', 'FILE')}"
    )
    shown = table(("SUBJECT", "FORMAT", "VERSION", "ID"), rows) if rows else empty
    return Output([shown], [dict(zip(keys, row, strict=True)) for row in rows])


@click.command()
@click.argument("subject")
@click.argument("version", default="latest")
@with_registry
def show(client: RegistryClient, subject: str, version: str) -> Output:
    """Print a schema."""
    if version != "latest" and not version.isdecimal():
        raise click.UsageError("VERSION must be a number, or `latest`.")
    schema = client.version(subject, LATEST if version == "latest" else int(version))
    return Output([*_lines(schema)], to_builtins(schema))


@click.command()
@click.argument("subject")
@click.argument("versions", nargs=-1, type=int)
@with_registry
def diff(client: RegistryClient, subject: str, versions: tuple[int, ...]) -> Output:
    """Compare two versions, by default the last two."""
    existing = client.call("GET", f"{subject_path(subject)}/versions", list[int])
    numbers = [*versions, existing[-1]][:2] if versions else existing[-2:]
    if len(numbers) < 2 or len(versions) > 2:
        raise ValueError(f"A comparison needs two versions. {subject} has {', '.join(map(str, existing))}.")

    old, new = (client.version(subject, number) for number in numbers)
    lines = list(
        unified_diff(_lines(old), _lines(new), f"version {numbers[0]}", f"version {numbers[1]}", lineterm="")
    )
    return Output(
        [*lines] if lines else ["The schemas are equal."],
        {"old": to_builtins(old), "new": to_builtins(new), "diff": lines},
    )


@click.command()
@click.argument("subject")
@click.argument("path", type=click.Path(path_type=Path), metavar="FILE")
@click.option(
    "--reference", multiple=True, metavar="NAME=SUBJECT[:VERSION]", help="A schema that FILE references."
)
@click.option("--dry-run", is_flag=True, help="Only check whether the schema is compatible.")
@partial(with_registry, is_change=True)
def register(
    client: RegistryClient, subject: str, path: Path, reference: tuple[str, ...], dry_run: bool
) -> Output:
    """Register a schema file: .avsc, .json or .proto."""
    if path.suffix.lower() not in KINDS_BY_SUFFIX:
        raise click.UsageError(
            "The file name must end with .avsc for Avro, .json for JSON Schema, or .proto."
        )

    try:
        text = read_text_file(path)
    except OSError as error:
        raise ValueError(f"{path} can't be read: {error.strerror}.") from None

    references = tuple(_reference(client, argument) for argument in reference)
    schema = SchemaDefinition(kind=KINDS_BY_SUFFIX[path.suffix.lower()], text=text, references=references)
    if (problems := find_schema_problems(client, subject, schema)) or dry_run:
        return Output(
            format_verdict(subject, problems), {"subject": subject, "problems": problems}, bool(problems)
        )

    client.register(subject, schema, normalize=False)
    registered = client.look_up(subject, schema, normalize=False)
    line = f"Registered {path} as version {registered.version} of {subject}, with id {registered.id}."
    return Output([line], {"subject": subject, "version": registered.version, "id": registered.id})


@click.command("config")
@click.argument("subject")
@click.option("--compatibility", type=click.Choice(LEVELS, case_sensitive=False))
@click.option(
    "--policy",
    type=click.Choice(["STRICT", "LENIENT"], case_sensitive=False),
    help="The compatibility policy for JSON Schemas.",
)
@partial(with_registry, is_change=True)
def configure(client: RegistryClient, subject: str, compatibility: str | None, policy: str | None) -> Output:
    """Show or set a subject's compatibility rules."""
    path = subject_path(subject, "config")
    requested = {"compatibility": compatibility, "compatibilityPolicy": policy}
    if changes := {key: value for key, value in requested.items() if value is not None}:
        client.call("PUT", path, body=changes)
    config = client.call("GET", f"{path}?defaultToGlobal=true", dict)
    return Output([f"{key}: {value}" for key, value in config.items()], config)


def find_schema_problems(client: RegistryClient, subject: str, schema: SchemaDefinition) -> list[str]:
    """Return the reasons why a subject would reject a schema, if any."""
    try:
        result = client.call(
            "POST", f"/compatibility{subject_path(subject)}/versions?verbose=true", dict, schema
        )
    except RegistryError as error:
        if error.error_code != Code.SUBJECT_NOT_FOUND:
            raise
        return []
    return (
        []
        if result.get("is_compatible")
        else result.get("messages") or ["The registry did not give a reason."]
    )


def format_verdict(subject: str, problems: list[str]) -> Screen:
    lines = [line for problem in problems for line in wrap_paragraph(problem, "  - ")]
    return [f"{subject}: {'not compatible' if problems else 'compatible'}", *lines]


def _reference(client: RegistryClient, text: str) -> Reference:
    name, _, target = text.partition("=")
    subject, _, number = (target or name).rpartition(":")
    if subject and number.isdecimal():
        return Reference(name, subject, int(number))
    return Reference(name, target or name, client.version(target or name, LATEST).version)


def _lines(schema: SchemaResponse) -> list[str]:
    return format_schema_lines(schema.kind, schema.text)
