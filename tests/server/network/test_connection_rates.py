"""Tests for connection rate limits."""

from ottla.server.core.quotas.rate import Windows
from ottla.server.core.state_machine.maps import PersistentMap
from ottla.server.network.connection_rates import ConnectionRates, Delay


def new_rates(max_per_second: int = 2**31 - 1) -> ConnectionRates:
    rates = ConnectionRates(Windows(11, 1_000))
    rates.max_per_second = max_per_second
    return rates


def test_connections_over_the_rate_limit_are_delayed() -> None:
    rates = new_rates(max_per_second=2)
    delays = [rates.add("10.0.0.1", now_ms=0) for _ in range(21)]  # 20 are allowed in 10 s
    assert delays[19] == Delay(0, is_refused=False)
    assert delays[20] == Delay(500, is_refused=False)


def test_an_address_that_exceeds_its_connection_rate_is_rejected() -> None:
    rates = new_rates()
    quota = PersistentMap([("connection_creation_rate", 1.0)])
    rates.set_quotas(PersistentMap([((("ip", "10.0.0.1"),), quota)]))
    delays = [rates.add("10.0.0.1", now_ms=0) for _ in range(11)]
    assert delays[9].ms == 0
    assert delays[10] == Delay(1_000, is_refused=True)
    assert rates.add("10.0.0.2", now_ms=0).ms == 0


def test_rejected_connections_are_not_counted() -> None:
    rates = new_rates()
    quota = PersistentMap([("connection_creation_rate", 1.0)])
    rates.set_quotas(PersistentMap([((("ip", None),), quota)]))
    for _ in range(100):
        rates.add("10.0.0.1", now_ms=0)
    assert rates.add("10.0.0.1", now_ms=11_000).ms == 0


def test_an_ipv6_quota_applies_regardless_of_address_notation() -> None:
    rates = new_rates()
    quota = PersistentMap([("connection_creation_rate", 1.0)])
    rates.set_quotas(PersistentMap([((("ip", "2001:DB8::1"),), quota)]))
    assert [rates.add("2001:db8:0:0:0:0:0:1", now_ms=0) for _ in range(11)][-1].is_refused
