"""The fuzzed node's listeners and their users. Anonymous clients may do anything."""

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from ottla.net.tls.issuing import Authority
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.oracle.ports import free_ports
from tests.system.differential.recorder import Connection

BROKER: Final = "broker"
CONTROLLER: Final = "controller"
BEFORE_LOGIN: Final = "before-login"
"""A listener that requires a login, with clients that do not log in."""
WITHOUT_PERMISSIONS: Final = "without-permissions"
"""The same listener, with clients that log in as `eve`, who may do nothing."""
FEW_PERMISSIONS: Final = "few-permissions"
"""The same listener, with clients that log in as `ana`, who may read one topic in one group."""
CONTROLLER_WITHOUT_PERMISSIONS: Final = "controller-without-permissions"
"""A listener of the controller that requires a login, with clients that log in as `eve`."""
TLS: Final = "tls"
USERS: Final = {WITHOUT_PERMISSIONS: "eve", FEW_PERMISSIONS: "ana", CONTROLLER_WITHOUT_PERMISSIONS: "eve"}
"""Users by listener. None of them may change the metadata."""
BYSTANDER: Final = "carol"
"""The user of the well-behaved clients in a cluster."""

MECHANISMS: Final = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
_MODULES: Final = {
    "PLAIN": "plain.PlainLoginModule required "
    + " ".join(f'user_{name}="secret"' for name in ("eve", "ana", "bob", BYSTANDER)),
    "SCRAM-SHA-256": "scram.ScramLoginModule required",
    "SCRAM-SHA-512": "scram.ScramLoginModule required",
    "OAUTHBEARER": "oauthbearer.OAuthBearerLoginModule required",
}


def choose_ports() -> dict[str, int]:
    """Return free ports by listener."""
    return _by_listener(*free_ports(5))


def choose_ports_of_nodes(count: int) -> list[dict[str, int]]:
    """Return different free ports by listener, for each of `count` nodes."""
    free = free_ports(5 * count)
    return [_by_listener(*free[node::count]) for node in range(count)]


def _by_listener(broker: int, controller: int, login: int, controller_login: int, tls: int) -> dict[str, int]:
    return {
        BROKER: broker,
        CONTROLLER: controller,
        BEFORE_LOGIN: login,
        WITHOUT_PERMISSIONS: login,
        FEW_PERMISSIONS: login,
        CONTROLLER_WITHOUT_PERMISSIONS: controller_login,
        TLS: tls,
    }


def listener_settings(ports: Mapping[str, int], directory: Path) -> dict[str, str]:
    """Return the configuration of all listeners."""
    now_ms = int(time.time() * 1000)
    authority = Authority.create(now_ms)
    files = {"keystore": authority.issue("node", ["127.0.0.1"], now_ms), "truststore": authority.certificate}
    locations = {}
    for name, content in files.items():
        path = directory / f"{name}.pem"
        path.write_bytes(content)
        locations[f"listener.name.tls.ssl.{name}.location"] = str(path)
    modules = {
        f"listener.name.{listener}.{mechanism.lower()}.sasl.jaas.config": (
            f"org.apache.kafka.common.security.{module};"
        )
        for mechanism, module in _MODULES.items()
        for listener in ("login", "controller_login")
    }
    return {
        "listeners": (
            f"PLAINTEXT://localhost:{ports[BROKER]},CONTROLLER://127.0.0.1:{ports[CONTROLLER]},"
            f"LOGIN://127.0.0.1:{ports[BEFORE_LOGIN]},TLS://127.0.0.1:{ports[TLS]},"
            f"CONTROLLER_LOGIN://127.0.0.1:{ports[CONTROLLER_WITHOUT_PERMISSIONS]}"
        ),
        "controller.listener.names": "CONTROLLER,CONTROLLER_LOGIN",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{ports[CONTROLLER]}",
        "listener.security.protocol.map": (
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,TLS:SSL,"
            "LOGIN:SASL_PLAINTEXT,CONTROLLER_LOGIN:SASL_PLAINTEXT"
        ),
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        "connection.failed.authentication.delay.ms": "0",
        "authorizer.class.name": STANDARD_AUTHORIZER,
        "super.users": "User:ANONYMOUS",
        **modules,
        **locations,
        **IdentityProvider().properties(directory / "keys.json"),
    }


def listener_environment(directory: Path) -> dict[str, str]:
    """Return the environment variables that a node with `listener_settings` needs."""
    return {"KAFKA_OPTS": allowing(directory / "keys.json")}


def start_login(connection: Connection, mechanism: str) -> None:
    connection.send("sasl_handshake", 1, SaslHandshakeRequest(mechanism=mechanism))
    assert not connection.receive("sasl_handshake", 1).error_code


def password_of(user: str) -> bytes:
    """Return the message of the mechanism PLAIN."""
    return f"\0{user}\0secret".encode()


def log_in(connection: Connection, user: str) -> None:
    start_login(connection, "PLAIN")
    connection.send("sasl_authenticate", 1, SaslAuthenticateRequest(auth_bytes=password_of(user)))
    assert not connection.receive("sasl_authenticate", 1).error_code
