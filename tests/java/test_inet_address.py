"""Addresses are formatted as in Java, because ACLs store them in that form."""

import pytest

from ottla.java.inet_address import format_java_address
from ottla.server.config.broker_checks import connections_per_ip
from ottla.server.config.broker_values import BrokerValues


@pytest.mark.parametrize(
    ("address", "text"),
    [
        ("10.0.0.1", "10.0.0.1"),
        ("::1", "0:0:0:0:0:0:0:1"),
        ("::ffff:10.0.0.1", "10.0.0.1"),
        ("2001:db8::ff00:42:8329", "2001:db8:0:0:0:ff00:42:8329"),
        ("fe80::1%eth0", "fe80:0:0:0:0:0:0:1%eth0"),
    ],
)
def test_ipv6_addresses_are_not_abbreviated(address: str, text: str) -> None:
    assert format_java_address(address) == text


def test_connection_limits_match_any_spelling_of_an_address() -> None:
    values = BrokerValues({"max.connections.per.ip.overrides": "::1:5,10.0.0.1:7"})
    assert connections_per_ip(values) == {"0:0:0:0:0:0:0:1": 5, "10.0.0.1": 7}
