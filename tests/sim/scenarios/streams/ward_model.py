"""Computes a ward application's correct results from its input, without using any code from Streams."""

from collections import Counter
from collections.abc import Mapping
from typing import Any, Final

from ottla.sim.invariants import Invariant, Violation

WINDOW_MS: Final = 3_600_000
GRACE_MS: Final = 300_000
NO_WARD: Final = 0


class WardModel:
    """Receives every input record in the order that it was written."""

    def __init__(self) -> None:
        self._wards: dict[str, int] = {}
        self._latest_ms: dict[int, int] = {}
        """The latest dose timestamp in each partition."""
        self._counts = Counter[tuple[str, int]]()
        self._late_doses: list[int] = []
        self._deliveries: list[tuple[int, int]] = []

    def move(self, patient: str, ward: int | None) -> None:
        """Admit a patient to a ward, or discharge them with None."""
        if ward is None:
            self._wards.pop(patient, None)
        else:
            self._wards[patient] = ward

    def order(self, patient: str, number: int) -> None:
        self._deliveries.append((number, self._wards.get(patient, NO_WARD)))

    def dose(self, patient: str, number: int, partition: int, timestamp_ms: int) -> None:
        latest_ms = self._latest_ms[partition] = max(timestamp_ms, self._latest_ms.get(partition, 0))
        start_ms = timestamp_ms // WINDOW_MS * WINDOW_MS
        if start_ms + WINDOW_MS + GRACE_MS <= latest_ms:
            self._late_doses.append(number)
        else:
            self._counts[patient, start_ms] += 1

    def check(self, results: Mapping[str, list[tuple[Any, Any]]]) -> None:
        """Compare the keys and values in each output topic with the model. Raises Violation."""
        counts = {(window.key, window.start_ms): count for window, count in results["counts"]}
        census = {ward: count for ward, count in dict(results["census"]).items() if count}
        comparisons: dict[str, tuple[Counter[Any], Counter[Any]]] = {
            "dose counts": (Counter(counts), self._counts),
            "late doses": (Counter(number for _, number in results["late"]), Counter(self._late_doses)),
            "deliveries": (Counter(pair for _, pair in results["deliveries"]), Counter(self._deliveries)),
            "census": (Counter(census), Counter(self._wards.values())),
        }
        for name, (found, expected) in comparisons.items():
            if found != expected:
                wrong = {key: (found[key], expected[key]) for key in found | expected}
                wrong = {key: pair for key, pair in wrong.items() if pair[0] != pair[1]}
                raise Violation(Invariant.EXACTLY_ONCE, f"wrong {name}, as (found, expected): {wrong}")
