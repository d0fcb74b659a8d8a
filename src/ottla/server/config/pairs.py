"""Parses lists of `name:value` pairs (`Csv.parseCsvMap`)."""

import re

from ottla.config.config_exception import ConfigException


def parse_pairs(key: str, text: str) -> dict[str, str]:
    """Parse `name:value` pairs, where a name may contain colons (as in IPv6). Raises ConfigException."""
    pairs = {}
    trimmed = text.rstrip(", ")

    for pair in re.split(r"\s*,\s*", trimmed) if trimmed else ():
        name, colon, value = pair.rpartition(":")
        if not colon:
            raise ConfigException(
                f"Error parsing configuration property '{key}': '{pair}' is not of the form NAME:VALUE"
            )
        pairs[name.strip()] = value.strip()

    return pairs
