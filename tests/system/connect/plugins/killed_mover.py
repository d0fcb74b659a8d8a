"""A folder source whose process is killed while it moves a file."""

import os
import signal
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from ottla.connect.connectors.folder.source import FolderSource


class KilledMover(FolderSource):
    """Dies once for each file, at the step that the file is named after, such as `after-rename`.

    If the name ends with `-grown`, a line is appended just before the file's first rename.
    """

    class_name = "killed_mover.KilledMover"

    def open(self) -> None:
        for name in ("rename", "link", "unlink"):
            setattr(os, name, partial(self._intercept, name, getattr(os, name)))
        super().open()

    def _intercept(
        self, name: str, call: Callable[..., None], path: Path, *others: Any, **options: Any
    ) -> None:
        file = Path(path).name.partition(".")[0]
        if name == "rename" and file.endswith("-grown") and self._is_first_time(f"grown-{file}"):
            with path.open("a") as content:
                content.write(f"{file} 2\n")

        self._die_at(f"before-{name}", file)
        call(path, *others, **options)
        self._die_at(f"after-{name}", file)

    def _die_at(self, step: str, file: str) -> None:
        if file.startswith(step) and self._is_first_time(f"killed-{file}"):
            os.kill(os.getpid(), signal.SIGKILL)

    def _is_first_time(self, event: str) -> bool:
        marker = self.folder.parent / event
        is_first = not marker.exists()
        marker.touch()
        return is_first
