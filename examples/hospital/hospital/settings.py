"""Where Kafka and the schema registry are. All settings come from the environment."""

import os

from ottla.client import environment_properties
from ottla.client.schemas import SchemaRegistry

KAFKA = environment_properties()
"""`KAFKA_BOOTSTRAP_SERVERS` and, on a protected cluster, the service's own login."""

HOST_NAMES = ["localhost", "127.0.0.1", "admissions", "board"]
"""The web services refuse other names, which a foreign page could point to this machine."""

registry = SchemaRegistry(
    os.environ.get("SCHEMA_REGISTRY_URL", "http://localhost:8081"),
    username=os.environ.get("KAFKA_SASL_USERNAME"),
    password=os.environ.get("KAFKA_SASL_PASSWORD"),
)
