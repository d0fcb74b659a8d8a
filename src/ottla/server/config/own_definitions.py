"""Configuration keys that only Ottla has. Each enables or disables a difference from Kafka's behaviour."""

from typing import Final

from ottla.server.config.kafka_definitions import Row

BROKER: Final[tuple[Row, ...]] = (
    ("ottla.audit.log.file", "STRING", "", "MEDIUM", None, "read-only"),
    ("ottla.dead.process.detection.enable", "BOOLEAN", "true", "MEDIUM", None, "read-only"),
)
