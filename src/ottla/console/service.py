"""Starts and stops the console."""

import socket
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import replace
from functools import partial

from ottla.console.access.audit import open_audit_trail
from ottla.console.access.single_sign_on import check_brokers_verify_tokens
from ottla.console.access.tickets import Tickets
from ottla.console.config import ConsoleConfig
from ottla.console.rendering.language import NAMES, Language
from ottla.console.rendering.templates import Templates
from ottla.console.request import Console
from ottla.console.routes import error_page, routes
from ottla.console.watching.watcher import Watchers
from ottla.host.health_socket import serve_health_checks
from ottla.web.cluster_authenticator import has_http_credentials
from ottla.web.server import serve_http
from ottla.web.service import Service
from ottla.web.setup import http_service


@asynccontextmanager
async def running_console(config: ConsoleConfig, sockets: Sequence[socket.socket] = ()) -> AsyncIterator[str]:
    """Start the console, and yield its URL. Raises ConfigException and KafkaError.

    The console starts even if the cluster is unavailable.
    """
    if config.sso_token_header:
        check_brokers_verify_tokens(config)

    async with open_audit_trail(config) as audit, aclosing(Watchers(config)) as watchers:
        console = Console(
            config=config,
            watchers=watchers,
            audit=audit,
            tickets=Tickets(),
            templates={code: Templates(Language(code), config.base_path) for code in NAMES},
            verifies_names=config.rest_password_file is not None
            or has_http_credentials(config.client_settings()),
        )

        async with (
            serve_http(_service(console, sockets), routes(console)) as listeners,
            serve_health_checks(_find_problem),
        ):
            yield listeners[0].url + config.base_path


async def _find_problem() -> None:
    """Always report healthy, even without brokers: an outage is when people need the console most."""


def _service(console: Console, sockets: Sequence[socket.socket]) -> Service:
    config = console.config
    service = http_service(config)
    return replace(
        service,
        sockets=sockets,
        browser_credentials=console.browser_credentials,
        allows_navigation=bool(config.sso_token_header),
        on_refused_credentials=console.audit.write_failed_login,
        error_page=partial(error_page, console),
        host_names=[
            *map(str.lower, [*config.host_names, socket.gethostname()]),
            *(listener.host for listener in service.listeners),
        ],
        checks_every_host=True,
        base_path=config.base_path,
        body_bytes_max=2**23,
        line_bytes_max=2**17,
    )
