"""The budgets recorded in counts.toml, and the rule for whether a new count passes."""

import re
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

COUNTS = Path(__file__).with_name("counts.toml")
PYTHON = "3.13"
"""The Docker image's Python version. Call counts differ between versions, e.g. for comprehensions."""
_SLACK = 0.03


@dataclass(frozen=True)
class Verdict:
    """A measured count, compared with its budget."""

    name: str
    count: float
    budget: float

    @property
    def change(self) -> float:
        return self.count / self.budget - 1

    @property
    def holds(self) -> bool:
        """Whether the count is near its budget.

        An improvement fails too until it is recorded, because it could otherwise hide a later regression.
        """
        return abs(self.change) <= _SLACK


def read_budgets(path: Path = COUNTS) -> dict[str, float]:
    """Return the recorded counts by name."""
    return tomllib.loads(path.read_text("utf-8"))


def update_budgets(verdicts: Iterable[Verdict], path: Path = COUNTS) -> None:
    """Record these counts as the new budgets, leaving the file's other lines unchanged."""
    text = path.read_text("utf-8")
    for verdict in verdicts:
        line = f"{verdict.name} = {round(verdict.count, 1):g}"
        text = re.sub(rf"^{verdict.name} = \S+", line, text, flags=re.MULTILINE)
    path.write_text(text, "utf-8")
