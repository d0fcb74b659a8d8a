"""Progress reporting for a task that is restoring its state."""

from typing import Final, NamedTuple

from ottla.streams.group.tasks import TaskId

_BAR_WIDTH: Final = 20


class RestoreProgress(NamedTuple):
    """A task's restore progress: it has read `restored` out of `total` changelog offsets.

    Java: `StateRestoreListener.onBatchRestored`.

    Example:
        ```
        app = App("ward", restore_listener=lambda progress: print(progress.restored, progress.total))
        ```
    """

    task: TaskId
    restored: int
    total: int

    def __str__(self) -> str:
        bar = "#" * (_BAR_WIDTH * self.restored // self.total)
        return (
            f"Task {self.task} is restoring its state [{bar:.<{_BAR_WIDTH}}] "
            f"{self.restored:,} of {self.total:,} changelog records"
        )
