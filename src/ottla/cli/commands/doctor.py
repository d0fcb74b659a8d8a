"""`ottla doctor`: find out why a client can't connect."""

import asyncio
import json
from collections.abc import AsyncIterator, Mapping
from typing import Any, Final

import click

from ottla.cli.shared.client_properties import ClientProperties
from ottla.cli.toolkit.addresses import BROKERS, resolve_target
from ottla.cli.toolkit.name_completion import complete_groups, complete_topics
from ottla.cli.toolkit.options import config_option, json_option
from ottla.client.core.settings import ClientSettings
from ottla.client.diagnostics.diagnosis import StepResult, check_group, check_topic, examine
from ottla.config.config_exception import ConfigException
from ottla.net.sasl.jaas import parse_jaas
from ottla.ottla_command import with_runnable_commands
from ottla.server.config.definitions import BROKER
from ottla.server.config.misspelt import similar

_OWN_KEYS: Final = ("bootstrap.servers", "sasl.jaas.config", "sasl.mechanism", "security.protocol")
"""Settings that only clients have. Clients share all other TLS and SASL settings with nodes."""
_SECURITY: Final = "org.apache.kafka.common.security"
_MODULES: Final = {
    "PLAIN": f"{_SECURITY}.plain.PlainLoginModule",
    "SCRAM-SHA-256": f"{_SECURITY}.scram.ScramLoginModule",
    "SCRAM-SHA-512": f"{_SECURITY}.scram.ScramLoginModule",
    "OAUTHBEARER": f"{_SECURITY}.oauthbearer.OAuthBearerLoginModule",
}
"""The login module that Java clients need for a mechanism."""


@click.command()
@click.argument("address", required=False, metavar="[HOST:PORT]")
@BROKERS.option
@config_option
@click.option("--topic", shell_complete=complete_topics, help="Also check access to this topic.")
@click.option("--group", shell_complete=complete_groups, help="Also check access to this consumer group.")
@json_option
def command(address: str | None, as_json: bool, **options: Any) -> int:
    """Check each step of a client's connection: name, port, protocol, cluster and advertised addresses.

    HOST:PORT is one of the client's bootstrap.servers. The exit code is 1 if a step fails.
    """
    if address is not None:
        options[BROKERS.parameter] = address
    target = resolve_target(options)
    properties = target.properties()
    try:
        check_client_properties(properties)
        settings = ClientProperties(properties).settings("doctor")
    except ConfigException as error:
        raise click.ClickException(f"{target.command_config or 'KAFKA_*'}: {error.sentence}") from None
    address = target.bootstrap.partition(",")[0]
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdecimal():
        raise click.UsageError(f"{address!r} is not HOST:PORT.")
    return asyncio.run(
        _print_steps(_steps(host.strip("[]"), int(port), settings, **options), as_json=as_json)
    )


async def _print_steps(steps: AsyncIterator[StepResult], *, as_json: bool) -> int:
    """Print the result of each step. Return 0 if all steps succeed, and 1 otherwise."""
    is_healthy = True
    async for step in steps:
        result = step._replace(advice=with_runnable_commands(step.advice))
        is_healthy &= result.succeeded
        click.echo(_result_json(result) if as_json else _result_text(result))
    return 0 if is_healthy else 1


async def _steps(
    host: str, port: int, settings: ClientSettings, *, topic: str | None, group: str | None
) -> AsyncIterator[StepResult]:
    is_healthy = True
    async for step in examine(host, port, settings):
        is_healthy &= step.succeeded
        yield step
    if topic is not None and is_healthy:
        yield await check_topic(host, port, settings, topic)
    if group is not None and is_healthy:
        yield await check_group(host, port, settings, group)


def _result_json(result: StepResult) -> str:
    return json.dumps({"well": result.succeeded, "what": result.what, "advice": result.advice})


def _result_text(result: StepResult) -> str:
    mark = click.style("ok", "green") if result.succeeded else click.style("no", "red")
    return f"{mark}  {result.what}" + (f"\n    {result.advice}" if result.advice else "")


def check_client_properties(given: Mapping[str, str]) -> None:
    """Raise ConfigException if a setting is misspelt, or if Java clients can't use the login module."""
    known = {*_OWN_KEYS, *[name for name in BROKER.names() if name.startswith(("sasl.", "ssl."))]}
    for name in given:
        meant = None if name in known else similar(name, known)
        if meant is not None:
            raise ConfigException(f"Did you mean {meant} by {name}?")
    needed = _MODULES.get(given.get("sasl.mechanism", ""))
    if needed is None or "sasl.jaas.config" not in given:
        return
    module = parse_jaas(given["sasl.jaas.config"]).name
    if module != needed:
        raise ConfigException(
            f"sasl.jaas.config has the login module {module}, but {given['sasl.mechanism']} needs {needed}."
        )
