"""Options of the commands that call a REST interface: its URL and the user's credentials."""

import os
import sys
from functools import wraps
from getpass import getpass
from typing import Any, NamedTuple

import click

from ottla.cli.toolkit.cluster_access import DEFAULT_BOOTSTRAP, TargetCluster
from ottla.cli.toolkit.options import Callback, Decorator, combined, config_option

_LOCAL_URLS = {"registry": "localhost:8081", "connect": "localhost:8083"}
_user_option = click.option(
    "--user", metavar="NAME", help="Log in. Set OTTLA_PASSWORD, or type the password."
)
service_url_options = combined(
    click.option(
        "--registry", metavar="URL", help="The schema registry. With localhost:9092, it is at port 8081."
    ),
    click.option(
        "--connect", metavar="URL", help="A Connect worker. With localhost:9092, it is at port 8083."
    ),
    _user_option,
)


class Endpoint(NamedTuple):
    """An HTTP service, and how to authenticate to it."""

    url: str
    user: str | None
    command_config: str | None

    def password(self) -> str:
        """Return the user's password from the environment, or ask for it."""
        if "OTTLA_PASSWORD" not in os.environ and not sys.stdin.isatty():
            raise click.UsageError(
                "Without a terminal, --user needs the password in the variable OTTLA_PASSWORD."
            )
        return os.environ.get("OTTLA_PASSWORD") or getpass(f"Password of {self.user}: ")


class Services(NamedTuple):
    """A cluster with the `service_url_options`."""

    target: TargetCluster
    registry: str | None
    connect: str | None
    user: str | None

    def endpoint(self, service: str) -> Endpoint:
        """Return `registry` or `connect`. Only the default cluster has default services."""
        if not (url := getattr(self, service)) and self.target.bootstrap != DEFAULT_BOOTSTRAP:
            raise click.UsageError(f"The files need --{service} URL.")
        url = url or _LOCAL_URLS[service]
        return Endpoint(url if "://" in url else f"http://{url}", self.user, self.target.command_config)


def endpoint_options(default_url: str) -> Decorator:
    """Add the options for an `Endpoint`, which the command receives as its first argument."""

    def decorate(callback: Callback) -> Callback:
        @click.option("--url", default=default_url, metavar="URL", help="The REST interface.")
        @_user_option
        @config_option
        @wraps(callback)
        def with_endpoint(url: str, user: str | None, command_config: str | None, **options: Any) -> Any:
            return callback(
                Endpoint(url if "://" in url else f"http://{url}", user, command_config), **options
            )

        return with_endpoint

    return decorate
