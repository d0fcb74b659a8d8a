"""Where Kafka and the schema registry are. All settings come from the environment."""

import json
import os
from pathlib import Path

from ottla.client import environment_properties
from ottla.client.schemas import SchemaRegistry


def _client_properties() -> dict[str, str]:
    """Return a service's `KAFKA_*` variables. Programs that you run by hand use the demo's client file."""
    path = os.environ.get("OTTLA_COMMAND_CONFIG")
    if not path or "KAFKA_BOOTSTRAP_SERVERS" in os.environ:
        return environment_properties()
    pairs = (line.partition("=") for line in Path(path).read_text().splitlines())
    return {key: json.loads(f'"{value}"') for key, _, value in pairs if value}  # the demo escapes like JSON


KAFKA = _client_properties()
"""The brokers' addresses and, on a protected cluster, the program's own credentials."""

HOST_NAMES = ["localhost", "127.0.0.1", "admissions", "board"]
"""The host names that the web services accept. This prevents DNS rebinding."""

registry = SchemaRegistry(
    KAFKA.get("schema.registry.url") or os.environ.get("SCHEMA_REGISTRY_URL", "http://localhost:8081"),
    username=KAFKA.get("sasl.username"),
    password=KAFKA.get("sasl.password"),
)
