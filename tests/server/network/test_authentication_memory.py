"""Tests that unauthenticated connections share one memory limit, and that an attacker's connections are the
ones evicted."""

from ottla.server.network.authentication_memory import CONNECTION_BYTES, HANDSHAKE_BYTES, AuthenticationMemory
from ottla.server.runtime.loop.clock import Clock


class Strangers:
    """The open connections without a login."""

    def __init__(self) -> None:
        self.memory = AuthenticationMemory(Clock())
        self.open = set[object]()

    def connect(self, address: str, size: int = CONNECTION_BYTES, sent_bytes: int = 0) -> object:
        def evict() -> bool:
            self.open.remove(connection)
            return True

        self.open.add(connection := object())
        self.memory.add(connection, address, size, evict)
        self.memory.grow(connection, sent_bytes, 0)
        return connection


def test_the_number_of_idle_connections_is_limited() -> None:
    strangers = Strangers()
    for _ in range(10_000):
        strangers.connect("attacker")
    assert len(strangers.open) == 2_048


def test_a_slow_login_with_a_large_request_survives_a_flood_from_another_address() -> None:
    strangers = Strangers()
    honest = strangers.connect("honest", sent_bytes=100_000)
    for _ in range(2_000):
        strangers.connect("attacker", HANDSHAKE_BYTES)
    assert honest in strangers.open


def test_a_slow_login_survives_a_flood_of_large_requests_from_the_same_address() -> None:
    strangers = Strangers()
    honest = strangers.connect("shared", sent_bytes=1_000)
    for _ in range(2_000):
        strangers.connect("shared", sent_bytes=60_000)
    assert honest in strangers.open


def test_a_login_survives_a_flood_of_small_connections_from_the_same_address() -> None:
    strangers = Strangers()
    honest = strangers.connect("shared")
    for _ in range(4):
        for _ in range(2_000):
            strangers.connect("shared")
        strangers.memory.grow(honest, 100, 0)
    assert honest in strangers.open


def test_closed_connections_are_not_counted() -> None:
    strangers = Strangers()
    for _ in range(1_000):
        strangers.memory.remove(strangers.connect("honest", HANDSHAKE_BYTES))
    assert len(strangers.open) == 1_000
