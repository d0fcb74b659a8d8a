"""Remembers the files that were replaced or deleted while their records were waiting.

Such a loss fails the task, but only once: it can't be undone, and the other files must go on. The worker
soon restarts a failed task, so the loss has an offset of its own, which keeps it in the task's status for a
day. It ends earlier if the records return, as they do when an upload is repeated.
"""

from contextlib import suppress

from ottla.connect.connectors.folder.changes import Changes
from ottla.connect.connectors.folder.tracked_file import (
    REMEMBERED_S,
    Changed,
    Prefix,
    TrackedFile,
    opened,
    printable,
)


class Losses:
    """The recent losses. Each is a missing file whose `held` is the content that it had."""

    def __init__(self, stored: list[TrackedFile], changes: Changes) -> None:
        self._losses = stored
        self._changes = changes
        self.unreported: list[TrackedFile] = []
        """The files whose loss hasn't failed the task yet."""

    def add(self, file: TrackedFile, now_s: float) -> None:
        content = file.held or Prefix(file.position + 1)  # of a half-read file, we only know that it had more
        loss = TrackedFile({"lost": file.id}, file.name, file.path, held=content, missing_since_s=now_s)
        self._losses.append(loss)
        self._changes.update(loss)
        self.unreported.append(file)

    def review(self, now_s: float) -> None:
        for loss in list(self._losses):
            if now_s - (loss.missing_since_s or 0) > REMEMBERED_S or _has_returned(loss):
                self._losses.remove(loss)
                self._changes.delete(loss)

    def describe(self) -> str | None:
        if not self._losses:
            return None
        path = self._losses[-1].path
        more = f", like {len(self._losses) - 1} other files" if len(self._losses) > 1 else ""
        return (
            f"{path.with_name(printable(path.name))} was replaced or deleted before all its records were "
            f"read{more}. Check that they are delivered again. If files are complete when they appear, set "
            "last.line.wait.ms=0, so that no record waits."
        )


def _has_returned(loss: TrackedFile) -> bool:
    with suppress(OSError, Changed):
        status = loss.path.lstat()
        if not loss.is_as_seen(status):
            loss.seen = status
            with opened(loss.path, status) as descriptor:
                return loss.begins(descriptor, status)
    return False
