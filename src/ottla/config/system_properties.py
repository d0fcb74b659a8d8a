"""Reads Java system properties, which Kafka users set as `-DNAME=VALUE` in KAFKA_OPTS."""

import re
from collections.abc import Mapping


def system_property(name: str, environment: Mapping[str, str]) -> str | None:
    """Return a property's value, or None if it isn't set. If it is repeated, the last value wins."""
    option = rf"""-D{re.escape(name)}=("[^"]*"|'[^']*'|\S*)"""
    values: list[str] = re.findall(option, environment.get("KAFKA_OPTS", ""))
    return values[-1].strip("\"'") if values else None
