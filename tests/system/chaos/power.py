"""A simulated disk that loses all unsynced data when its power is cut.

The node's directory is a separate file system in an image file. A copy of the image, taken while the node is
paused, lacks all pages that the kernel has not written yet. Needs the right to mount file systems.
"""

import subprocess
from pathlib import Path

_SIZE = "1G"
"""Size of the image, a sparse file."""


class Disk:
    """A directory on its own file system in an image file."""

    def __init__(self, directory: Path) -> None:
        self._directory, self._image = directory, directory.with_suffix(".img")
        moved = directory.with_suffix(".moved")
        directory.rename(moved)
        directory.mkdir()
        _run("truncate", "-s", _SIZE, str(self._image))
        _run("mkfs.ext4", "-q", "-E", "lazy_itable_init=1", str(self._image))
        self._mount()
        _run("cp", "-a", f"{moved}/.", str(directory))
        _run("sync", "-f", str(directory))

    def capture(self) -> None:
        """Copy the current contents of the disk. The node must be paused."""
        _run("cp", "--sparse=always", str(self._image), str(self._after))

    def restore(self) -> None:
        """Replace the disk by the copy. The node must be killed."""
        self.unmount()
        self._after.rename(self._image)
        self._mount()

    def unmount(self) -> None:
        _run("umount", str(self._directory))

    @property
    def _after(self) -> Path:
        return self._image.with_suffix(".after")

    def _mount(self) -> None:
        _run("mount", "-o", "loop", str(self._image), str(self._directory))


def _run(*command: str) -> None:
    subprocess.run(command, check=True, timeout=60)
