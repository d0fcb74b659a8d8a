"""Checks over the network whether a node is accepting client connections."""

import asyncio
import ssl
import sys
from collections.abc import Sequence

from ottla.cli.clients.files import UnreadableFile
from ottla.config.config_exception import ConfigException
from ottla.config.host_port import parse_host_port
from ottla.net.channel import Channel, Disconnected, ResponseTimedOut, Unreachable
from ottla.net.connection_security import PLAINTEXT, Security
from ottla.ottla_command import ottla_command
from ottla.protocol.errors import AuthenticationFailed
from ottla.server.config.listener_values import listener_values
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.configuration.node_config import node_config
from ottla.server.runtime.loop.clock import Clock

_TIMEOUT_S = 5.0


def check_node(node: str, command_config: str | None) -> int:
    """Print the health of a node, given as a properties file or an address, and return the exit code."""
    try:
        host, port, securities = _address(node)
        if command_config is not None:
            securities = [_client_security(command_config)]
        took_ms = asyncio.run(_measure_first_response_ms(host, port, securities))
    except (ConfigException, UnreadableFile) as error:
        by_address = ottla_command("health", "HOST:PORT")
        sys.stderr.write(f"unhealthy: {error.sentence}\nTo check a node by its address: {by_address}\n")
        return 1
    except (Disconnected, AuthenticationFailed) as error:
        sys.stderr.write(f"unhealthy: {error}\n")
        return 1

    sys.stdout.write(f"healthy: {host}:{port} responded in {took_ms} ms\n")
    return 0


def _address(node: str) -> tuple[str, int, list[Security]]:
    """Return a node's host and port, and the security settings to try when connecting to it.

    An ApiVersions request doesn't need authentication. The node's certificate isn't verified, because nothing
    secret is sent, and the certificate might not be valid for localhost.
    """
    if address := parse_host_port(node):
        return address.host, address.port, [PLAINTEXT, Security(_unverified)]

    config = node_config(read_properties_file(node))
    listener = config.listeners[0]
    # A listener on all interfaces can be reached as localhost.
    host = "localhost" if listener.host in ("", "0.0.0.0") else listener.host
    if not listener.security_protocol.is_encrypted:
        return host, listener.port, [PLAINTEXT]

    from ottla.net.tls.contexts import client_context
    from ottla.net.tls.settings import TlsError, TlsSettings

    try:
        context = client_context(TlsSettings.read(listener_values(config.values, listener.name).value))
    except TlsError as error:
        raise ConfigException(f"Listener {listener.name} can't use TLS. {error}") from None
    return host, listener.port, [Security(lambda: _unverified(context))]


def _unverified(context: ssl.SSLContext | None = None) -> ssl.SSLContext:
    context = context or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def _client_security(path: str) -> Security:
    from ottla.cli.clients.client_properties import ClientProperties, read_properties
    from ottla.client.connecting.security import security_of
    from ottla.host.entropy import SystemEntropy

    return security_of(ClientProperties(read_properties(path)).settings("health"), SystemEntropy())


async def _measure_first_response_ms(host: str, port: int, securities: Sequence[Security]) -> int:
    """Measure how many milliseconds the node takes to send its first response while the channel opens.

    If the node closes the connection, try again with the next entry in `securities`.
    """
    security, *others = securities
    clock = Clock()
    channel = Channel(host, port, "health", security=security)
    start_ms = clock.mono_ms()
    try:
        await channel.open(_TIMEOUT_S)
    except (Unreachable, ResponseTimedOut):
        raise
    except Disconnected:
        if not others:
            raise
        return await _measure_first_response_ms(host, port, others)

    channel.abort()
    return clock.mono_ms() - start_ms
