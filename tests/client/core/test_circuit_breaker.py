"""Which failures share a circuit, and when a circuit closes."""

import pytest

from ottla.client.core.circuit_breaker import CIRCUITS_MAX, OPEN_S, CircuitBreaker, circuit_of


def test_a_circuit_closes_an_hour_after_it_has_opened() -> None:
    now_s = 0
    breaker = CircuitBreaker(lambda: now_s, warn=print)
    circuit = circuit_of("pulses", b"ana", ValueError())
    breaker.open(circuit)
    now_s = OPEN_S - 1
    breaker.open(circuit)
    assert breaker.is_open(circuit)
    now_s = OPEN_S
    assert not breaker.is_open(circuit)


@pytest.mark.parametrize(
    "error", [ValueError(), TypeError(), AttributeError(), LookupError(), KeyError()], ids=repr
)
def test_an_error_of_data_has_one_circuit_for_each_topic(error: Exception) -> None:
    assert circuit_of("pulses", b"ana", error) == circuit_of("pulses", None, error)
    assert circuit_of("pulses", b"ana", error) != circuit_of("orders", b"ana", error)


def test_another_error_has_one_circuit_for_each_key() -> None:
    assert circuit_of("pulses", b"ana", TimeoutError()) != circuit_of("pulses", b"luis", TimeoutError())
    assert circuit_of("pulses", None, TimeoutError()) is None


def test_a_subclass_has_its_own_circuit() -> None:
    assert circuit_of("pulses", b"ana", KeyError()) != circuit_of("pulses", b"ana", LookupError())


def test_the_warning_has_neither_the_key_nor_the_message() -> None:
    lines: list[str] = []
    CircuitBreaker(lambda: 0, lines.append).open(circuit_of("pulses", b"ana", TimeoutError("ana")))
    assert ["ana" in line for line in lines] == [False]


def test_beyond_the_limit_the_oldest_circuit_closes() -> None:
    breaker = CircuitBreaker(lambda: 0, warn=lambda _: None)
    circuits = [circuit_of("pulses", b"%d" % key, TimeoutError()) for key in range(CIRCUITS_MAX + 1)]
    for circuit in circuits:
        breaker.open(circuit)
    assert [breaker.is_open(circuit) for circuit in circuits[:2]] == [False, True]
