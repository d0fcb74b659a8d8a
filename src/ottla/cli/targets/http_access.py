"""The URL and credential options for commands that call a REST API."""

import os
import sys
from functools import wraps
from getpass import getpass
from typing import Any, NamedTuple

import click

from ottla.cli.targets.addresses import CONNECT, REGISTRY, Service, TargetCluster, resolve_target
from ottla.cli.terminal.options import Callback, ConnectionOption, Decorator, combined, config_option

_user_option = click.option(
    "--user",
    cls=ConnectionOption,
    metavar="NAME",
    help="Log in as this user. Set OTTLA_PASSWORD, or enter the password when prompted.",
)
service_url_options = combined(REGISTRY.option, CONNECT.option, _user_option)


class HttpEndpoint(NamedTuple):
    """One of a cluster's HTTP services, and the user to authenticate as."""

    target: TargetCluster
    service: Service
    user: str | None

    @property
    def url(self) -> str:
        return self.target.address(self.service)

    def password(self) -> str:
        """Read the user's password from the environment, or prompt for it."""
        if "OTTLA_PASSWORD" not in os.environ and not sys.stdin.isatty():
            raise click.UsageError(
                "Without a terminal, --user needs the password in the variable OTTLA_PASSWORD."
            )
        return os.environ.get("OTTLA_PASSWORD") or getpass(f"Password for {self.user}: ")


def endpoint_options(service: Service, *, is_change: bool = False) -> Decorator:
    """Add the options for an `HttpEndpoint`, which the command receives as its first argument.

    With `is_change`, the service's address is printed first.
    """

    def decorate(callback: Callback) -> Callback:
        @service.option
        @_user_option
        @config_option
        @wraps(callback)
        def with_endpoint(**options: Any) -> Any:
            target = resolve_target(options)
            user = options.pop("user")
            if is_change:
                target.announce(service)
            return callback(HttpEndpoint(target, service, user), **options)

        return with_endpoint

    return decorate
