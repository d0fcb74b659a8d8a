"""Runs the schema registry service."""

import socket
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace

from ottla.host.health_socket import serve_health_checks
from ottla.registry.config import RegistryConfig
from ottla.registry.rest.routes import routes
from ottla.registry.store import Store
from ottla.web.server import serve_http
from ottla.web.setup import http_service


@asynccontextmanager
async def running_registry(
    config: RegistryConfig, sockets: Sequence[socket.socket] = ()
) -> AsyncIterator[str]:
    """Load all schemas, start listening, and yield the URL. Raises ConfigException or KafkaError."""
    service = replace(http_service(config), sockets=sockets, body_bytes_max=2**21)
    store = Store(config)

    async def find_problem() -> str | None:
        return None if await store.reader.refresh() else "The registry can't read its topic."

    async with (
        store.running(),
        serve_http(service, routes(store, config)) as listeners,
        serve_health_checks(find_problem),
    ):
        yield listeners[0].url
