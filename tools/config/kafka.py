"""Read the configuration definitions from Kafka's classes."""

import json
import subprocess
from pathlib import Path
from typing import Any, NamedTuple

_PROGRAM = Path(__file__).parent / "ConfigDefinitions.java"
_FLAGS = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m")


class KafkaDefinitions(NamedTuple):
    """Kafka's settings by resource type, as printed by `ConfigDefinitions.java`."""

    broker: list[dict[str, Any]]
    broker_quotas: list[dict[str, Any]]
    topic: list[dict[str, Any]]
    group: list[dict[str, Any]]
    client_metrics: list[dict[str, Any]]
    update_modes: dict[str, str]
    topic_synonyms: dict[str, list[dict[str, Any]]]
    group_synonyms: dict[str, str | None]


def kafka_definitions(jars: Path) -> KafkaDefinitions:
    """Run `ConfigDefinitions.java` with the jars in the directory `jars` and parse its output."""
    command = ["java", *_FLAGS, "-cp", f"{jars}/*", str(_PROGRAM)]
    completed = subprocess.run(command, capture_output=True, text=True, check=True)
    return KafkaDefinitions(**json.loads(completed.stdout))
