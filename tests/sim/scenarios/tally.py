"""Aggregates totals across many simulations."""

from collections import Counter
from dataclasses import dataclass, field

from tests.sim.scenarios.outcome import Outcome


@dataclass(slots=True)
class Tally:
    """Sums of the outcomes. `str()` gives a summary in one line."""

    held: int = 0
    """Simulations in which all invariants held."""
    failed: int = 0
    simulated_s: float = 0.0
    operations: int = 0
    truncations: int = 0
    faults: Counter[str] = field(default_factory=Counter)

    def add(self, outcome: Outcome) -> None:
        self.held += 1
        self.simulated_s += outcome.simulated_s
        self.operations += outcome.operations
        self.truncations += outcome.truncations
        self.faults.update(outcome.faults)

    def __str__(self) -> str:
        kinds = ", ".join(f"{kind} {count}" for kind, count in self.faults.most_common())
        truncations = f"; {self.truncations} truncations" if self.truncations else ""
        return (
            f"{self.held} seeds held, {self.failed} failed; {self.simulated_s / 3600:.2f} simulated hours; "
            f"{self.operations} operations checked; {self.faults.total()} faults ({kinds}){truncations}"
        )
