"""Converts Kafka's producer properties into arguments for `Producer`."""

from collections.abc import Mapping
from typing import Any

from ottla.cli.clients.client_properties import ClientProperties, Definition
from ottla.config.config_exception import ConfigException
from ottla.protocol.records.compression import Codec

_POSITIVE = ("range", 0, None)
_CODECS = tuple(codec.name.lower() for codec in Codec)
_DEFINITIONS: dict[str, Definition] = {
    "acks": ("STRING", "all", ("one of", ("all", "-1", "0", "1"))),
    "batch.size": ("INT", "16384", _POSITIVE),
    "buffer.memory": ("LONG", "33554432", _POSITIVE),
    "compression.type": ("STRING", "none", ("one of", _CODECS)),
    "compression.gzip.level": ("INT", "-1", ("gzip level",)),
    "compression.lz4.level": ("INT", "9", ("range", 1, 17)),
    "compression.zstd.level": ("INT", "3", ("range", -131072, 22)),
    "delivery.timeout.ms": ("INT", "120000", _POSITIVE),
    "enable.idempotence": ("BOOLEAN", "true", None),
    "linger.ms": ("LONG", "5", _POSITIVE),
    "max.block.ms": ("LONG", "60000", _POSITIVE),
    "max.in.flight.requests.per.connection": ("INT", "5", ("range", 1, None)),
    "max.request.size": ("INT", "1048576", _POSITIVE),
    "retries": ("INT", "2147483647", ("range", 0, 2147483647)),
    "transaction.timeout.ms": ("INT", "60000", None),
}


def producer_properties(given: Mapping[str, str]) -> ClientProperties:
    """Parse producer properties, raising ConfigException if any of them is invalid."""
    return ClientProperties(given, _DEFINITIONS)


def producer_arguments(properties: ClientProperties, client_id: str, *, idempotent: bool) -> dict[str, Any]:
    """Return the keyword arguments for a producer. Raises ConfigException for inconsistent timeouts."""
    names = properties.names - {"max.in.flight.requests.per.connection"}
    return properties.arguments(client_id, names) | {
        "acks": _acks(properties),
        "enable_idempotence": idempotent,
        "delivery_timeout_ms": _delivery_timeout_ms(properties),
        "transactional_id": properties.given.get("transactional.id"),
    }


def is_idempotent(properties: ClientProperties) -> bool:
    """Return whether the producer should be idempotent.

    If `retries` or `acks` conflicts with idempotence, idempotence is turned off, unless it was explicitly
    enabled, in which case ConfigException is raised. ConfigException is also raised for an idempotent
    producer with more than five in-flight requests.
    """
    is_explicit = "enable.idempotence" in properties.given
    if not properties["enable.idempotence"]:
        return False

    if properties["retries"] == 0:
        if is_explicit:
            raise ConfigException("Must set retries to non-zero when using the idempotent producer.")
        return False

    if _acks(properties) != -1:
        if is_explicit:
            raise ConfigException(
                "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee "
                "idempotence."
            )
        return False

    in_flight = properties["max.in.flight.requests.per.connection"]
    if in_flight > 5:
        raise ConfigException(
            "To use the idempotent producer, max.in.flight.requests.per.connection must be set to at most 5. "
            f"Current value is {in_flight}."
        )
    return True


def _acks(properties: ClientProperties) -> int:
    return -1 if properties["acks"] == "all" else int(properties["acks"])


def _delivery_timeout_ms(properties: ClientProperties) -> int:
    minimum = min(properties["linger.ms"] + properties["request.timeout.ms"], 2_147_483_647)
    given: int = properties["delivery.timeout.ms"]
    if given >= minimum:
        return given

    if "delivery.timeout.ms" in properties.given:
        raise ConfigException(
            "delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms"
        )
    return int(minimum)
