"""Converts Kafka's consumer properties into arguments for `Consumer` and `ShareConsumer`."""

from datetime import timedelta
from typing import Any, Final

from ottla.cli.clients.client_properties import ClientProperties, Definition
from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.time import duration_ms
from ottla.client.core.consumer.assignors import JAVA_NAMES
from ottla.config.config_exception import ConfigException, invalid

_ANY = ("range", 0, None)
_DEFINITIONS: dict[str, Definition] = {
    "allow.auto.create.topics": ("BOOLEAN", "true", None),
    "auto.commit.interval.ms": ("INT", "5000", _ANY),
    "auto.offset.reset": ("STRING", "latest", None),
    "check.crcs": ("BOOLEAN", "true", None),
    "client.rack": ("STRING", "", None),
    "enable.auto.commit": ("BOOLEAN", "true", None),
    "fetch.max.bytes": ("INT", "52428800", _ANY),
    "fetch.max.wait.ms": ("INT", "500", _ANY),
    "fetch.min.bytes": ("INT", "1", _ANY),
    "group.instance.id": ("STRING", None, ("not empty",)),
    "group.protocol": ("STRING", "classic", ("one of, in any case", ("CLASSIC", "CONSUMER"))),
    "group.remote.assignor": ("STRING", None, None),
    "heartbeat.interval.ms": ("INT", "3000", None),
    "isolation.level": ("STRING", "read_uncommitted", ("one of", ("read_committed", "read_uncommitted"))),
    "max.partition.fetch.bytes": ("INT", "1048576", _ANY),
    "max.poll.interval.ms": ("INT", "300000", ("range", 1, None)),
    "partition.assignment.strategy": ("LIST", ",".join([*JAVA_NAMES][::3]), None),
    "session.timeout.ms": ("INT", "45000", None),
}
_UNSUPPORTED = {
    "CLASSIC": ("group.remote.assignor",),
    "CONSUMER": ("partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"),
}
"""For each group protocol, the properties that can't be used with it."""
_SHARE_DEFINITIONS: Final[dict[str, Definition]] = {
    "client.rack": ("STRING", "", None),
    "fetch.max.bytes": ("INT", "52428800", _ANY),
    "fetch.max.wait.ms": ("INT", "500", _ANY),
    "fetch.min.bytes": ("INT", "1", _ANY),
    "max.poll.records": ("INT", "500", ("range", 1, None)),
    "share.acquire.mode": (
        "STRING",
        "BATCH_OPTIMIZED",
        ("one of, in any case", ("BATCH_OPTIMIZED", "RECORD_LIMIT")),
    ),
}
_SHARE_UNSUPPORTED: Final = (
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "isolation.level",
    "partition.assignment.strategy",
    "interceptor.classes",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "group.protocol",
    "group.remote.assignor",
)
"""Properties that apply to ordinary consumers, but that a share consumer rejects."""


def consumer_properties(given: dict[str, str]) -> ClientProperties:
    """Parse consumer properties, raising ConfigException if any of them is invalid."""
    properties = ClientProperties(given, _DEFINITIONS)
    _parse_offset_reset(properties["auto.offset.reset"])
    return properties


def consumer_arguments(properties: ClientProperties, client_id: str) -> dict[str, Any]:
    """Return the keyword arguments for a consumer. Raises ConfigException if the properties conflict."""
    protocol = properties["group.protocol"].upper()
    unsupported = [name for name in _UNSUPPORTED[protocol] if properties.given.get(name, "").strip()]
    if unsupported:
        raise ConfigException(f"{', '.join(unsupported)} cannot be set when group.protocol={protocol}")

    assignors = [_assignor(name) for name in properties["partition.assignment.strategy"]]
    return properties.arguments(client_id, properties.names) | {
        "group_protocol": protocol.lower(),
        "group_id": properties.given["group.id"],
        "partition_assignment_strategy": assignors,
        "auto_offset_reset": _parse_offset_reset(properties["auto.offset.reset"]),
    }


def _parse_offset_reset(policy: str) -> str | timedelta:
    """Parse the value of `auto.offset.reset`.

    A duration makes the consumer start that far in the past (KIP-1106).
    """
    if policy in ("earliest", "latest", "none"):
        return policy

    try:
        duration = (
            duration_ms(policy.removeprefix("by_duration:")) if policy.startswith("by_duration:") else -1
        )
    except JavaException:
        duration = -1
    if duration < 0:
        name = "auto.offset.reset"
        raise invalid(
            name,
            policy,
            f"Invalid value `{policy}` for configuration {name}. The value must be either 'earliest', "
            "'latest', 'none' or of the format 'by_duration:<PnDTnHnMn.nS.>'.",
        )
    return timedelta(milliseconds=duration)


def _assignor(class_name: str) -> str:
    name = JAVA_NAMES.get(class_name)
    if name is None:
        text = f"{class_name} ClassNotFoundException exception occurred"
        cause = JavaException(class_name, "java.lang.ClassNotFoundException")
        raise JavaException(text, "org.apache.kafka.common.KafkaException") from cause
    return name


def share_consumer_arguments(given: dict[str, str], client_id: str) -> dict[str, Any]:
    """Return the keyword arguments for a share consumer. Raises ConfigException for invalid properties."""
    unsupported = [name for name in _SHARE_UNSUPPORTED if name in given]
    if unsupported:
        raise ConfigException(f"{', '.join(unsupported)} cannot be set when using a share group.")

    properties = ClientProperties(given, _SHARE_DEFINITIONS)
    return properties.arguments(client_id, properties.names) | {
        "group_id": given["group.id"],
        "share_acquire_mode": properties["share.acquire.mode"].lower(),
    }
