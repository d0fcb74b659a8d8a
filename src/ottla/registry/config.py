"""The registry's configuration, which uses the settings from Confluent's `schema-registry.properties`."""

from typing import ClassVar

from ottla.config.key_rules import KeyRules
from ottla.config.settings import setting
from ottla.schemas.subjects.config import Level
from ottla.web.config import ServiceConfig


class RegistryConfig(ServiceConfig):
    """The schema registry's settings, which are documented in docs/schemas/registry.md."""

    title = "The schema registry"
    client_prefix = "kafkastore."
    other_keys: ClassVar[KeyRules] = {
        "authentication.method": (
            "Remove it. Users log in with rest.password.file, or with their Kafka credentials."
        ),
        "ssl.client.authentication": "Use ssl.client.auth.",
        "avro.compatibility.level": "Use schema.compatibility.level.",
    }

    listeners: list[str] = setting(default=["http://localhost:8081"])
    bootstrap_servers: list[str] = setting(default=["localhost:9092"], key="kafkastore.bootstrap.servers")
    topic: str = setting(default="_schemas", key="kafkastore.topic")
    replication_factor: int = setting(default=3, key="kafkastore.topic.replication.factor", at_least=1)
    timeout_ms: int = setting(default=15_000, key="kafkastore.timeout.ms", type="INT", at_least=1)
    level: Level = setting(default="BACKWARD", key="schema.compatibility.level")
    has_mutable_modes: bool = setting(default=True, key="mode.mutability")
