"""Finds the schema registry for the commands that read and write records."""

from functools import cache

import click

from ottla.cli.targets.addresses import REGISTRY, TargetCluster
from ottla.overview.records.decoding.registered import Schemas


def record_schemas(target: TargetCluster) -> Schemas:
    """Return a `Schemas` object that uses the target's schema registry, if it has one."""

    @cache  # prints each piece of advice only once
    def advise(advice: str) -> None:
        click.echo(advice, err=True)

    if explanation := target.explain_withheld_default(REGISTRY):
        return Schemas(None, on_missing=lambda: advise(explanation))
    if target.find(REGISTRY) is None:
        return Schemas(None)

    try:
        from ottla.client.schemas import SchemaRegistry

        registry = SchemaRegistry.from_properties(target.registry_properties())
        return Schemas(registry, is_optional=not target.names(REGISTRY), advise=advise)
    except ModuleNotFoundError:
        if target.names(REGISTRY):
            raise
        return Schemas(None)
    except ValueError as error:
        raise click.ClickException(str(error)) from None
