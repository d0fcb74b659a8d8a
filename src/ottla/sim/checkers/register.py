"""Models a register with concurrent writers, to decide what a linearizable read may return."""

from dataclasses import dataclass, field
from math import inf


@dataclass(slots=True, eq=False)
class Write:
    """A write to the register. Until it is acknowledged, it may take effect at any time, or never."""

    value: int
    began_s: float
    acknowledged_s: float = inf


@dataclass(slots=True)
class Register:
    """The history of all writes to one register."""

    writes: list[Write] = field(default_factory=list)

    def write(self, value: int, now_s: float) -> Write:
        """Record the start of a write."""
        self.writes.append(write := Write(value, now_s))
        return write

    def may_be_read(self, value: int | None, asked_s: float) -> bool:
        """Return whether a read that started at `asked_s` may return `value` (None means unwritten)."""
        settled = [write for write in self.writes if write.acknowledged_s < asked_s]
        if value is None:
            return not settled
        newest_began_s = max((write.began_s for write in settled), default=-inf)
        return any(write.value == value and write.acknowledged_s >= newest_began_s for write in self.writes)
