"""Parses and matches the CIDR ranges that can be used as ACL hosts."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ipaddress import IPv4Network, IPv6Network

_IPV4 = re.compile(r"(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})", re.ASCII)
_IPV6_BITS = 128


def parse_ip_range(text: str) -> IPv4Network | IPv6Network:
    """Parse a range such as `10.1.0.0/16` or `fd00::/8`. Raises ValueError with Kafka's message."""
    return _parse_ipv6(text) if ":" in text else _parse_ipv4(text)


def is_in_ip_range(host: str, text: str) -> bool:
    """Return whether `text` is a valid range that contains the address `host`."""
    if "/" not in text:
        return False
    from ipaddress import ip_address

    network = _parse_cached(text)
    return network is not None and ip_address(host) in network


@lru_cache(maxsize=1024)
def _parse_cached(text: str) -> IPv4Network | IPv6Network | None:
    try:
        return parse_ip_range(text)
    except ValueError:
        return None


def _parse_ipv4(text: str) -> IPv4Network:
    from ipaddress import IPv4Network

    match = _IPV4.fullmatch(text)
    if match is None:
        raise ValueError(f"Could not parse [{text}]")

    *octets, prefix_length = map(int, match.groups())  # like Apache Kafka, accept leading zeros
    for value, highest in (*((octet, 255) for octet in octets), (prefix_length, 32)):
        if value > highest:
            raise ValueError(f"Value [{value}] not in range [0,{highest}]")
    return IPv4Network((bytes(octets), prefix_length), strict=False)


def _parse_ipv6(text: str) -> IPv6Network:
    from ipaddress import IPv6Network

    address, _, prefix = text.partition("/")
    try:
        prefix_length = int(prefix)
    except ValueError:
        raise ValueError(f"Could not parse [{text}] - invalid prefix length") from None
    if not 0 <= prefix_length <= _IPV6_BITS:
        raise ValueError(f"Could not parse [{text}] - prefix length must be between 0 and {_IPV6_BITS}")

    try:
        return IPv6Network((address, prefix_length), strict=False)
    except ValueError:
        raise ValueError(f"Could not parse [{address}]") from None
