"""Tests for client connection limits and how excess connections are handled."""

import time

from ottla.server.network.connection import Connection
from ottla.server.network.connection_limits import ConnectionLimits
from tests.server.network.test_connection import Script, a_connection, resources_of


def from_address(address: str) -> Connection:
    connection, _ = a_connection(Script())
    connection.client_host = address
    return connection


def limits(all_max: int = 100, per_address_max: int = 100, **by_address_max: int) -> ConnectionLimits:
    found = ConnectionLimits()
    found.configure(all_max, per_address_max, by_address_max)
    return found


def are_paused(*connections: Connection) -> list[bool]:
    return [bool(connection.pause_reasons) for connection in connections]


def test_connections_are_limited_per_address() -> None:
    found = limits(per_address_max=1)
    assert found.add(from_address("a")) is None
    assert found.add(from_address("a")) == 1
    assert found.add(from_address("b")) is None


def test_the_limit_can_be_overridden_for_an_address() -> None:
    found = limits(per_address_max=1, a=2)
    assert [found.add(from_address("a")) for _ in range(3)] == [None, None, 2]
    assert [found.add(from_address("b")) for _ in range(2)] == [None, 1]


def test_closed_connections_are_not_counted() -> None:
    found, first = limits(per_address_max=1), from_address("a")
    found.add(first)
    found.remove(first)
    assert found.add(from_address("a")) is None


def test_rejected_connections_are_not_counted() -> None:
    found, first, rejected = limits(per_address_max=1), from_address("a"), from_address("a")
    found.add(first)
    found.add(rejected)
    found.remove(rejected)
    assert found.add(from_address("a")) == 1


def test_connections_over_the_total_limit_are_paused_until_others_close() -> None:
    found = limits(all_max=1)
    connections = first, _, _ = from_address("a"), from_address("b"), from_address("c")
    for connection in connections:
        assert found.add(connection) is None
    assert are_paused(*connections) == [False, True, True]
    found.remove(first)
    assert are_paused(*connections) == [False, False, True]


def test_closing_a_paused_connection_does_not_free_a_slot() -> None:
    found = limits(all_max=1)
    first, second, third = from_address("a"), from_address("b"), from_address("c")
    for connection in (first, second, third):
        found.add(connection)
    found.remove(second)
    assert are_paused(third) == [True]
    found.remove(first)
    assert are_paused(third) == [False]


def test_raising_the_limit_resumes_paused_connections() -> None:
    found, first, second = limits(all_max=1), from_address("a"), from_address("b")
    found.add(first)
    found.add(second)
    found.configure(2, 100, {})
    assert are_paused(second) == [False]


def test_lowering_the_limit_does_not_pause_open_connections() -> None:
    found, first, second = limits(all_max=2), from_address("a"), from_address("b")
    found.add(first)
    found.add(second)
    found.configure(1, 1, {})
    assert are_paused(first, second) == [False, False]


def test_closing_a_connection_does_not_scan_all_paused_connections() -> None:
    found = limits(all_max=0, per_address_max=10_000)
    shared = resources_of(Script())
    connections = [a_connection(Script(), shared=shared)[0] for _ in range(10_000)]
    for connection in connections:
        found.add(connection)
    started_s = time.thread_time()
    for connection in reversed(connections):
        found.remove(connection)
    assert time.thread_time() - started_s < 0.2
