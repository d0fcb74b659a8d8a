"""A circuit breaker for the retries of consumers in which other keys wait while a record is retried."""

from collections import OrderedDict
from collections.abc import Callable
from hashlib import blake2b
from math import inf
from typing import Final, NamedTuple

OPEN_S: Final = 3_600
CIRCUITS_MAX: Final = 10_000
_DATA_ERRORS: Final = (ValueError, TypeError, AttributeError, LookupError)
_DIGEST_BYTES: Final = 16


class Circuit(NamedTuple):
    """The failures that lose their retries together."""

    topic: str
    error_class: type[Exception]
    key_digest: bytes | None
    """None for the whole topic. A digest bounds the memory for long keys."""


def circuit_of(topic: str, key: bytes | None, error: Exception) -> Circuit | None:
    """Return the circuit of a failure: its topic's for an error of data, or else its key's, if it has a key.

    Many devices can send the same invalid data. But a timeout that opened the circuit of a whole topic would
    turn each short failure of a dependency into a flood of dead letters.
    """
    if isinstance(error, _DATA_ERRORS):
        return Circuit(topic, type(error), None)
    if key is None:
        return None
    return Circuit(topic, type(error), blake2b(key, digest_size=_DIGEST_BYTES).digest())


class CircuitBreaker:
    """The circuits in which a record has used up its retries in the last hour. Their failures get no retries.

    A success does not close a circuit, because a faulty device can send valid records in between.
    """

    def __init__(self, now_s: Callable[[], float], warn: Callable[[str], None]) -> None:
        """`warn` gets one line for each circuit that opens."""
        self._now_s = now_s
        self._warn = warn
        self._closes_s = OrderedDict[Circuit, float]()
        """When each circuit closes, the earliest first."""

    def is_open(self, circuit: Circuit | None) -> bool:
        return circuit is not None and self._now_s() < self._closes_s.get(circuit, -inf)

    def open(self, circuit: Circuit | None) -> None:
        """Open a circuit for an hour, unless it is open. Beyond `CIRCUITS_MAX`, the oldest closes."""
        if circuit is None or self.is_open(circuit):
            return
        self._closes_s[circuit] = self._now_s() + OPEN_S
        self._closes_s.move_to_end(circuit)
        if len(self._closes_s) > CIRCUITS_MAX:
            self._closes_s.popitem(last=False)
        scope = "for all keys" if circuit.key_digest is None else "for the key of the failed record"
        self._warn(
            f"The circuit breaker of {circuit.topic} is open {scope}: "
            f"{circuit.error_class.__name__} gets no retries for an hour."
        )

    def close(self, circuit: Circuit | None) -> None:
        """Give the failures of a circuit their retries back."""
        if circuit is not None:
            self._closes_s.pop(circuit, None)
