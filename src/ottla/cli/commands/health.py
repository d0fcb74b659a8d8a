"""`ottla health`: check whether a node accepts clients, for health checks and readiness probes."""

import asyncio
import sys

from ottla.net.channel import Channel, Disconnected
from ottla.net.connection_security import PLAINTEXT, Security
from ottla.ottla_command import ottla_command, with_runnable_commands
from ottla.protocol.config_exception import ConfigException
from ottla.server.config.broker_values import BrokerValues
from ottla.server.node.config import node_config
from ottla.server.node.config_files import file_properties
from ottla.server.requests.listener import Listener
from ottla.server.runtime.loop.clock import Clock

HELP = """\
Check whether a node accepts clients. Exits with 0 if it does, and with 1 if it does not.

usage: ottla health [FILE | HOST:PORT]

  FILE         the node's properties file, which has its address (/opt/kafka/config/server.properties)
  HOST:PORT    a listener of any node

A broker opens its listeners after it has registered with the controller and was unfenced.
"""
_CONFIG = "/opt/kafka/config/server.properties"
_TIMEOUT_S = 5.0


def run(arguments: list[str]) -> int:
    """Return 0 if the node responds, 1 if it does not or if the arguments are invalid."""
    if arguments[:1] in (["-h"], ["--help"]):
        sys.stdout.write(with_runnable_commands(HELP))
        return 0
    try:
        host, port, security = _address(arguments[0] if arguments else _CONFIG)
        took_ms = asyncio.run(_measure_response_ms(host, port, security))
    except ConfigException as error:
        by_address = ottla_command("health", "HOST:PORT")
        sys.stderr.write(f"unhealthy: {error.sentence}\nTo name a node by its address: {by_address}\n")
        return 1
    except Disconnected as error:
        sys.stderr.write(f"unhealthy: {error}\n")
        return 1
    sys.stdout.write(f"healthy: {host}:{port} answered in {took_ms} ms\n")
    return 0


def _address(asked: str) -> tuple[str, int, Security]:
    host, colon, port = asked.rpartition(":")
    if colon and port.isdecimal():
        return host.strip("[]"), int(port), PLAINTEXT
    config = node_config(file_properties(asked))
    listener = config.listeners[0]
    # A listener on all interfaces can be reached as localhost.
    host = "localhost" if listener.host in ("", "0.0.0.0") else listener.host
    return host, listener.port, _security(listener, config.values)


def _security(listener: Listener, values: BrokerValues) -> Security:
    """Return the encryption of a listener. No login is needed, because any client may ask for versions."""
    if not listener.security_protocol.is_encrypted:
        return PLAINTEXT
    from ottla.net.tls.contexts import client_context
    from ottla.server.node.listener_tls import listener_tls

    # Certificates are for the name that clients use, which may not be localhost.
    without_name = BrokerValues({**values.given, "ssl.endpoint.identification.algorithm": ""})
    return Security(listener_tls(client_context, listener.name, lambda: without_name))


async def _measure_response_ms(host: str, port: int, security: Security) -> int:
    """Return the time in ms until the node's first response, which opening a channel waits for."""
    clock, channel = Clock(), Channel(host, port, "health", security=security)
    began = clock.mono_ms()
    await channel.open(_TIMEOUT_S)
    channel.close()
    return clock.mono_ms() - began
