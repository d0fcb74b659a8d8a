"""Determines a client's address when it connects through reverse proxies."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_address

Network = IPv4Network | IPv6Network


def client_address(peer: str, forwarded_for: Sequence[str], proxies: Collection[Network]) -> str:
    """Return the client's address by reading `X-Forwarded-For` backwards, skipping trusted proxies."""
    address = peer
    earlier = ",".join(forwarded_for).split(",")
    with suppress(ValueError):
        while earlier and any(ip_address(address) in network for network in proxies):
            address = str(ip_address(earlier.pop().strip()))
    return address
