"""A folder source whose process is killed while it moves a file."""

import os
import signal
from pathlib import Path

from ottla.connect.connectors.folder.source import FolderSource


class KilledMover(FolderSource):
    """Dies once for each file, at the step that the file is named after, such as `after-claim`."""

    class_name = "killed_mover.KilledMover"

    def open(self) -> None:
        rename = os.rename

        def rename_or_die(path: Path, target: Path) -> None:
            step = "move" if target.parent == self.finished_path else "claim"
            self._die_at(f"before-{step}", path.name)
            rename(path, target)
            self._die_at(f"after-{step}", path.name)

        os.rename = rename_or_die
        super().open()

    def _die_at(self, step: str, name: str) -> None:
        marker = self.folder.parent / f"killed-{name}"
        if name == step and not marker.exists():
            marker.touch()
            os.kill(os.getpid(), signal.SIGKILL)
