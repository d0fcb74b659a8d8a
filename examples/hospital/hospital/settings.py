"""Connection settings for Kafka and the schema registry, all read from the environment."""

import json
import os
from pathlib import Path

from ottla.client import environment_properties
from ottla.client.schemas import SchemaRegistry


def _client_properties() -> dict[str, str]:
    """Return the Kafka client properties.

    A service takes them from the `KAFKA_*` variables. A program that you run by hand takes them from the
    demo's client file.
    """
    path = os.environ.get("OTTLA_COMMAND_CONFIG")
    if not path or "KAFKA_BOOTSTRAP_SERVERS" in os.environ:
        return environment_properties()

    pairs = (line.partition("=") for line in Path(path).read_text().splitlines())
    # The demo writes JSON-style escapes.
    return {key: json.loads(f'"{value}"') for key, _, value in pairs if value}


KAFKA = _client_properties()
"""The broker addresses and, if the cluster is secured, this program's credentials."""

HOST_NAMES = ["localhost", "127.0.0.1", "admissions", "board"]
"""The host names that the web services accept. Rejecting all others prevents DNS rebinding attacks."""

BOARD_ORIGINS = [
    f"http://{host}:{os.environ.get('BOARD_PORT', '8400')}" for host in ("localhost", "127.0.0.1")
]
"""The addresses at which a browser opens the board."""

_registry_url = KAFKA.get("schema.registry.url") or os.environ.get("SCHEMA_REGISTRY_URL")
if not _registry_url and "sasl.password" in KAFKA:  # anyone could be listening on the default port
    raise SystemExit("Set SCHEMA_REGISTRY_URL, because a password is never sent to a default address.")

registry = SchemaRegistry(
    _registry_url or "http://localhost:8081",
    username=KAFKA.get("sasl.username"),
    password=KAFKA.get("sasl.password"),
)
