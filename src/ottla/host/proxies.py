"""Makes HTTP requests to this machine bypass any proxy that is set in variables like `http_proxy`.

Otherwise the proxy would see the credentials in those requests, and would forward the requests to the proxy's
own machine.
"""

import os
import socket
from contextlib import suppress
from ipaddress import IPv6Address, ip_address
from typing import Final

_PROXY_VARIABLES: Final = ("http_proxy", "https_proxy", "all_proxy")
_THIS_MACHINE: Final = "localhost,localhost.,127.0.0.1,127.0.0.0/8,::1,::ffff:127.0.0.1,0.0.0.0,::"
"""Local addresses, in `no_proxy` syntax. A name also covers its subdomains, and some libraries ignore CIDR
ranges."""


def is_this_machine(host: str) -> bool:
    """Return whether a host is a loopback or wildcard address, or in the localhost domain (RFC 6761)."""
    host = host.lower().removesuffix(".")
    with suppress(OSError, ValueError):
        host = socket.inet_ntoa(socket.inet_aton(host))  # expands short forms, such as 127.1

    try:
        address = ip_address(host)
    except ValueError:
        return host == "localhost" or host.endswith(".localhost")
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        address = address.ipv4_mapped
    return address.is_loopback or address.is_unspecified


def add_this_machine_to_no_proxy() -> None:
    """Add this machine to `no_proxy` and `NO_PROXY`, if a proxy is set in the environment.

    This is for libraries that choose the proxy themselves, such as obstore and botocore, which contact
    several servers for one bucket. The change affects the whole process, so Ottla's client library must not
    call this function.
    """
    if not any(name.lower() in _PROXY_VARIABLES for name in os.environ):
        return

    # Set both, because Python prefers the lower-case name and obstore prefers the upper-case one.
    lower = os.environ.get("no_proxy", os.environ.get("NO_PROXY", ""))
    upper = os.environ.get("NO_PROXY", lower)
    os.environ["NO_PROXY"] = _with_this_machine(upper)
    os.environ["no_proxy"] = "*" if lower == "*" else _with_this_machine(lower)  # Python needs "*" on its own


def _with_this_machine(hosts: str) -> str:
    return hosts if _THIS_MACHINE in hosts else f"{hosts},{_THIS_MACHINE}".removeprefix(",")
