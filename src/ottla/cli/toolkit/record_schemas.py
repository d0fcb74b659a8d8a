"""Finds the schema registry for the commands that read and write records."""

import click

from ottla.overview.records.registered import Schemas

DEFAULT_REGISTRY = "http://localhost:8081"
registry_option = click.option(
    "--registry",
    metavar="URL",
    help="The schema registry, instead of schema.registry.url in --command-config, or none.",
)


def record_schemas(properties: dict[str, str], url: str | None, default_url: str | None) -> Schemas:
    """Return the schemas of the registry at `url`, or else in `properties`, or else at `default_url`."""
    named_url = url or properties.get("schema.registry.url")
    if not (url := named_url or default_url) or url == "none":
        return Schemas(None)
    settings = {key: value for key, value in properties.items() if not key.startswith("ssl.")}  # for brokers
    try:
        from ottla.client.schemas import SchemaRegistry

        return Schemas(SchemaRegistry.from_properties(settings | {"schema.registry.url": url}))
    except ModuleNotFoundError:
        if named_url:
            raise
        return Schemas(None)
    except ValueError as error:
        raise click.ClickException(str(error)) from None
