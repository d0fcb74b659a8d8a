"""The meaning of `last.line.wait.ms`, which says whether files become complete, and when."""

from dataclasses import dataclass
from typing import Final

from ottla.connect.connectors.folder.tracked_file import TrackedFile

CHOICES: Final = (
    "Set last.line.wait.ms to 0 if files are complete when they appear, to the longest pause in an upload if "
    "they are written in place, or to -1 if they are logs."
)
_PATIENCE_MS: Final = 60_000


@dataclass(frozen=True, slots=True)
class Waiting:
    """The user's choice. None means that there is none, and a negative time that the files are logs."""

    wait_ms: int | None

    @property
    def is_chosen(self) -> bool:
        return self.wait_ms is not None

    @property
    def is_for_logs(self) -> bool:
        return self.wait_ms is not None and self.wait_ms < 0

    @property
    def expects_an_end(self) -> bool:
        return self.wait_ms is not None and self.wait_ms >= 0

    def is_overdue(self, since_s: float, now_s: float) -> bool:
        """Return whether a wait has lasted much longer than the chosen time."""
        return (now_s - since_s) * 1000 >= (self.wait_ms or 0) + _PATIENCE_MS

    def is_complete(self, file: TrackedFile, now_s: float) -> bool:
        return self.wait_ms is not None and 0 <= self.wait_ms <= (now_s - file.changed_s) * 1000

    def has_stayed(self, file: TrackedFile, now_s: float) -> bool:
        """Return whether a file has been unchanged for too long to assume that it is being written."""
        return (now_s - file.changed_s) * 1000 >= _PATIENCE_MS
