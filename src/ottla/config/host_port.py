"""Parses `host:port`, with the syntax of Kafka's `Utils.getHost`."""

import re
from typing import Final, NamedTuple

PORT_MAX: Final = 65_535
HOST: Final = r"[0-9a-zA-Z\-%._:]*"
"""A pattern for a host name or an IP address, without brackets."""
_HOST_PORT: Final = rf"(?:[0-9a-zA-Z\-%._]*://)?\[?({HOST})]?:([0-9]{{1,10}})"


class HostPort(NamedTuple):
    """An unresolved address."""

    host: str
    port: int


def parse_host_port(text: str) -> HostPort | None:
    """Parse `host:port`, `[::1]:port` or `SCHEME://host:port`, and return None for anything else.

    The port may exceed `PORT_MAX`, because Kafka has separate error messages for that.
    """
    parts = re.fullmatch(_HOST_PORT, text)
    return None if parts is None else HostPort(parts[1], int(parts[2]))


def is_host(text: str) -> bool:
    """Return whether `text` contains only characters that are valid in host names and IP addresses."""
    return re.fullmatch(HOST, text) is not None
