"""The breaker of a key is open for an hour after its last dead letter."""

from ottla.client.core.circuit_breaker import KEYS_MAX, OPEN_S, CircuitBreaker


def test_a_breaker_closes_an_hour_after_the_last_dead_letter() -> None:
    now_s = 0
    breaker = CircuitBreaker(lambda: now_s)
    breaker.open("pulses", b"ana")
    now_s = 10
    breaker.open("pulses", b"ana")
    now_s = OPEN_S + 9
    assert breaker.is_open("pulses", b"ana")
    now_s += 1
    assert not breaker.is_open("pulses", b"ana")


def test_other_keys_other_topics_and_null_keys_keep_their_retries() -> None:
    breaker = CircuitBreaker(lambda: 0)
    breaker.open("pulses", b"ana")
    breaker.open("pulses", None)
    assert not breaker.is_open("pulses", b"luis")
    assert not breaker.is_open("orders", b"ana")
    assert not breaker.is_open("pulses", None)


def test_the_key_with_the_oldest_dead_letter_is_forgotten_at_the_limit() -> None:
    breaker = CircuitBreaker(lambda: 0)
    for number in (*range(KEYS_MAX), 0, KEYS_MAX):
        breaker.open("pulses", b"%d" % number)
    assert [breaker.is_open("pulses", key) for key in (b"0", b"1", b"2")] == [True, False, True]
