"""Sets up a single node that encrypts all connections and requires clients to use a password."""

import os
import socket
from secrets import token_urlsafe
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import escape
from ottla.net.sasl.jaas import parse_jaas
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.first_start.quick_start import Ports
from ottla.server.node.security.certificate_files import AUTHORITY, create_certificate, write_private

CLIENT_FILE: Final = "client.properties"
"""The client configuration file, which contains the `admin` user's password."""
_ADMIN = "admin"
_NODE = "node"
KEYS_FILE: Final = f"{_NODE}.pem"
_PLAIN: Final = "org.apache.kafka.common.security.plain.PlainLoginModule required"
_SCRAM: Final = "org.apache.kafka.common.security.scram.ScramLoginModule required;"


def secure_properties(directory: str, ports: Ports, wall_ms: int) -> dict[str, str]:
    """Return the settings for TLS, authentication and authorization. Raises OSError, ConfigException.

    The first call creates certificates and the client's configuration in the data directory.
    """
    directory = os.path.abspath(directory)
    client_file = f"{directory}/{CLIENT_FILE}"
    keys = f"{directory}/{KEYS_FILE}"

    if not os.path.exists(client_file):
        create_certificate(directory, _NODE, ("localhost", "127.0.0.1", "::1", socket.gethostname()), wall_ms)
        write_private(client_file, _client_configuration(directory, token_urlsafe()).encode())

    admin_password = _admin_password(client_file)
    node_password = token_urlsafe()  # regenerated at each startup, as only this node needs it
    users = f'user_{_NODE}="{node_password}" user_{_ADMIN}="{admin_password}"'
    return {
        "listeners": f"CLIENTS://localhost:{ports.broker},CONTROLLER://127.0.0.1:{ports.controller}",
        "listener.security.protocol.map": "CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL",
        "inter.broker.listener.name": "CLIENTS",
        "ssl.keystore.location": keys,
        "ssl.truststore.location": f"{directory}/{AUTHORITY}",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "plain.sasl.jaas.config": f'{_PLAIN} username="{_NODE}" password="{node_password}" {users};',
        "scram-sha-256.sasl.jaas.config": _SCRAM,
        "scram-sha-512.sasl.jaas.config": _SCRAM,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": f"User:{_NODE};User:{_ADMIN}",
    }


def _admin_password(client_file: str) -> str:
    """Return the `admin` user's password, which is only stored in the client properties file."""
    module = read_properties_file(client_file).get("sasl.jaas.config")
    options = {} if module is None else parse_jaas(module).options
    if options.get("username") != _ADMIN or not options.get("password"):
        raise ConfigException(
            f"{client_file} must contain the username and password of {_ADMIN} in sasl.jaas.config. "
            "Use another file for other users. To create a new password, delete the file."
        )
    return options["password"]


def _client_configuration(directory: str, password: str) -> str:
    return (
        "security.protocol=SASL_SSL\n"
        "ssl.truststore.type=PEM\n"
        f"ssl.truststore.location={escape(directory)}/{AUTHORITY}\n"
        "sasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={_PLAIN} username="{_ADMIN}" password="{password}";\n'
    )
