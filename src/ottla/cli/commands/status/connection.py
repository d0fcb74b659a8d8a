"""The first step of `ottla status`, which diagnoses why a client can't connect."""

from collections.abc import Iterable, Mapping
from typing import Any, Final

import click

from ottla.cli.clients.client_properties import ClientProperties
from ottla.cli.clients.cluster_connection import parse_bootstrap
from ottla.cli.targets.addresses import TargetCluster
from ottla.cli.terminal.output import Screen, styled
from ottla.client.diagnostics.diagnosis import ConnectionCheck, StepResult, check_connection
from ottla.config.config_exception import ConfigException
from ottla.config.providers import resolve_variables
from ottla.net.sasl.jaas import parse_jaas
from ottla.ottla_command import with_runnable_commands
from ottla.server.config.definitions import BROKER
from ottla.server.config.misspelt import closest_name

_OWN_KEYS: Final = ("bootstrap.servers", "sasl.jaas.config", "sasl.mechanism", "security.protocol")
"""Client-only settings. All other TLS and SASL settings are shared by clients and nodes."""
_SECURITY: Final = "org.apache.kafka.common.security"
_MODULES: Final = {
    "PLAIN": f"{_SECURITY}.plain.PlainLoginModule",
    "SCRAM-SHA-256": f"{_SECURITY}.scram.ScramLoginModule",
    "SCRAM-SHA-512": f"{_SECURITY}.scram.ScramLoginModule",
    "OAUTHBEARER": f"{_SECURITY}.oauthbearer.OAuthBearerLoginModule",
}
"""The login module that Java clients need for each SASL mechanism."""


async def check(target: TargetCluster) -> ConnectionCheck:
    """Check the client's settings and connections, raising ClickException if a setting is invalid."""
    source = target.command_config or "KAFKA_*"
    try:
        check_client_properties(resolve_variables(target.properties()))
    except ConfigException as mistake:  # only warn, because other commands may still work
        click.echo(f"Warning: {source}: {mistake.sentence}", err=True)

    try:
        settings = ClientProperties(target.properties()).settings("ottla-cli")
    except ConfigException as error:
        raise click.ClickException(f"{source}: {error.sentence}") from None

    try:
        addresses = [address for _, address in parse_bootstrap(target.bootstrap)]
    except ConfigException as error:
        raise click.UsageError(f"{error}. An address looks like localhost:9092.") from None
    if not addresses:
        raise click.UsageError("Specify the address of a broker, such as localhost:9092.")
    return await check_connection(addresses, settings)


def screen(steps: Iterable[StepResult]) -> Screen:
    lines: Screen = []
    for step in steps:
        mark, style = ("ok", "green") if step.succeeded else ("no", "red")
        lines.append(styled(mark, style, f"  {step.what}"))
        if step.advice:
            lines.append(f"    {with_runnable_commands(step.advice)}")
    return lines


def step_json(step: StepResult) -> dict[str, Any]:
    return {"ok": step.succeeded, "message": step.what, "remedy": with_runnable_commands(step.advice)}


def check_client_properties(given: Mapping[str, str]) -> None:
    """Raise ConfigException if a setting is misspelt, or if Java clients can't use the login module."""
    valid_names = {*_OWN_KEYS, *[name for name in BROKER.names() if name.startswith(("sasl.", "ssl."))]}
    for name in given:
        suggestion = None if name in valid_names else closest_name(name, valid_names)
        if suggestion is not None:
            raise ConfigException(f"Did you mean {suggestion} instead of {name}?")

    needed = _MODULES.get(given.get("sasl.mechanism", ""))
    if needed is None or "sasl.jaas.config" not in given:
        return
    module = parse_jaas(given["sasl.jaas.config"]).name
    if module != needed:
        raise ConfigException(
            f"sasl.jaas.config has the login module {module}, but {given['sasl.mechanism']} needs {needed}."
        )
