"""`ottla delegation-tokens`: manage delegation tokens (kafka-delegation-tokens.sh)."""

import sys
from base64 import b64decode, b64encode
from binascii import Error as Base64Error
from collections.abc import Sequence
from datetime import UTC, datetime

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.clients.cluster_connection import with_admin
from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, execution_failure, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.tool_formats.principals import parse_principals
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.delegation_tokens import (
    DelegationToken,
    create_token,
    describe_tokens,
    expire_token,
    renew_token,
)
from ottla.config.config_exception import ConfigException
from ottla.protocol.authorization import Principal
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_ACTIONS = ("create", "renew", "expire", "describe")
_REQUIRED = {
    "create": ("max-life-time-period",),
    "renew": ("hmac", "renew-time-period"),
    "expire": ("hmac", "expiry-time-period"),
}
_EXCLUDED = {
    "create": ("hmac", "renew-time-period", "expiry-time-period"),
    "renew": ("renewer-principal", "max-life-time-period", "expiry-time-period", "owner-principal"),
    "expire": ("renew", "max-life-time-period", "renew-time-period", "owner-principal"),
    "describe": ("renew-time-period", "max-life-time-period", "hmac", "expiry-time-period"),
}
_ROW = "\n{:15} {:30} {:15} {:15} {:25} {:15} {:15} {:15}\n"


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        about = "This tool helps to create, renew, expire, or describe delegation tokens."
        usage.maybe_print_help_or_version(options, arguments, about)
        _check_arguments(usage, options)
        properties = read_properties(options.text("command-config") or "")
        with_admin(options.text("bootstrap-server") or "", properties, lambda cluster: _act(cluster, options))
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1
    return 0


def _check_arguments(usage: Usage, options: Options) -> None:
    if sum(options.has(action) for action in _ACTIONS) != 1:
        usage.end("Command must include exactly one action: --create, --renew, --expire or --describe")
    usage.require(options, "bootstrap-server", "command-config")
    for action, names in _REQUIRED.items():
        if options.has(action):
            usage.require(options, *names)
    for action, names in _EXCLUDED.items():
        usage.exclude(options, action, *names)


async def _act(cluster: Cluster, options: Options) -> None:
    owners = parse_principals(options.texts("owner-principal"))
    try:
        if options.has("create"):
            await _create(cluster, options, owners)
        elif options.has("describe"):
            await _describe(cluster, owners)
        else:
            await _change_expiry(cluster, options)
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise execution_failure(error) from error


async def _create(cluster: Cluster, options: Options, owners: Sequence[Principal]) -> None:
    renewers = parse_principals(options.texts("renewer-principal"))
    lifetime_ms = options.number("max-life-time-period") or 0
    sys.stdout.write(
        f"Calling create token operation with renewers :{_listed(renewers)} , max-life-time-period "
        f":{lifetime_ms}\n"
    )

    token = await cluster.call(create_token(renewers, lifetime_ms, next(iter(owners), None)))
    sys.stdout.write(f"Created delegation token with tokenId : {token.id}\n")
    _print([token])


async def _change_expiry(cluster: Cluster, options: Options) -> None:
    """Renew or expire a token. Unlike Kafka's tool, this doesn't print the token's secret."""
    if options.has("renew"):
        action = "renew"
        option = "renew-time-period"
        change = renew_token
    else:
        action = "expire"
        option = "expiry-time-period"
        change = expire_token

    period_ms = options.number(option) or 0
    sys.stdout.write(
        f"Calling {action} token operation with hmac :[hidden] , {action}-time-period :{period_ms}\n"
    )

    try:
        hmac = b64decode(options.text("hmac") or "", validate=True)
    except Base64Error:
        raise IllegalArgument("--hmac is not valid base64") from None
    expiry_ms = await cluster.call(change(hmac, period_ms))
    sys.stdout.write(f"Completed {action} operation. New expiry date : {_date(expiry_ms)}")


async def _describe(cluster: Cluster, owners: Sequence[Principal]) -> None:
    whose = f"owners: {_listed(owners)}" if owners else "current user."
    sys.stdout.write(f"Calling describe token operation for {whose}\n")
    tokens = await cluster.call(describe_tokens(owners))
    sys.stdout.write(f"Total number of tokens : {len(tokens)}")
    _print(tokens)


def _print(tokens: Sequence[DelegationToken]) -> None:
    names = ("TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
    sys.stdout.write(_ROW.format(*names))
    for token in tokens:
        secret = b64encode(token.hmac).decode()
        dates = (token.issue_ms, token.expiry_ms, token.max_ms)
        principals = str(token.owner), str(token.requester), _listed(token.renewers)
        sys.stdout.write(_ROW.format(token.id, secret, *principals, *map(_date, dates)))


def _listed(principals: Sequence[Principal]) -> str:
    return f"[{', '.join(map(str, principals))}]"


def _date(ms: int) -> str:
    return f"{datetime.fromtimestamp(ms // 1000, UTC).astimezone():%Y-%m-%dT%H:%M}"
