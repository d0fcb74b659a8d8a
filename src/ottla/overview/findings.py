"""Types for reporting a problem, its severity and a suggested fix."""

from collections.abc import Iterable
from enum import IntEnum
from typing import NamedTuple


class Severity(IntEnum):
    """How serious a problem is."""

    CRITICAL = 0
    """Clients cannot read or write some partitions."""
    WARNING = 1
    """One more failure would leave clients unable to read or write some partitions."""
    UNKNOWN = 2
    """A broker did not respond, so it is unknown whether clients can read and write."""
    INFO = 3
    """Everything works, but not as configured."""


class Verdict(IntEnum):
    """The result of a diagnosis. The values are the exit codes of `ottla status`."""

    HEALTHY = 0
    UNKNOWN = 1
    PROBLEMS = 3
    """Clients are being rejected, or are at risk."""


def verdict_of(severities: Iterable[Severity | None]) -> Verdict:
    """Combine severities into an overall verdict, in which a known problem outweighs an unknown state."""
    present = set(severities)
    if present & {Severity.CRITICAL, Severity.WARNING}:
        return Verdict.PROBLEMS
    return Verdict.UNKNOWN if Severity.UNKNOWN in present else Verdict.HEALTHY


class Suggestion(NamedTuple):
    """An action that the user can take to fix or investigate a problem."""

    text: str
    command: tuple[str, ...] = ()
    """The arguments for an `ottla` command to show after the text, if any."""
    condition: str = ""
    """The only situation in which the command should be run, if it isn't the usual remedy."""


class Finding(NamedTuple):
    """A problem that was found, along with a suggested fix."""

    severity: Severity
    what: str
    suggestion: Suggestion | None = None


class NotFound(Exception):
    """The topic, group or node does not exist."""

    def __init__(self, message: str, *suggestions: Suggestion) -> None:
        super().__init__(message)
        self.suggestions = suggestions
