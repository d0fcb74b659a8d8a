"""The folder with the state of an application, which only one program uses at a time."""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from tempfile import gettempdir
from typing import NamedTuple, TextIO

from ottla.client.ports import current_ports
from ottla.protocol.uuid import uuid_text
from ottla.streams.settings import StreamsSettings, UnusableSetting
from ottla.streams.state.state_folder import try_lock


class StateDirectory(NamedTuple):
    """The state directory of this program."""

    path: Path | None
    """None if the state is in memory."""
    process_id: str
    """The program's id in the group. It is stored, so that a killed program gets its tasks back at once."""


@contextmanager
def locked_state_directory(settings: StreamsSettings, application_id: str) -> Iterator[StateDirectory]:
    """Lock the application's folder in `state_dir`. By default, use the first free temporary folder.

    Raises UnusableSetting, for example if another program uses the same `state_dir`.
    """
    new_id = uuid_text(current_ports().entropy.uuid())
    if settings.state_store == "memory":
        yield StateDirectory(None, new_id)
        return
    for number in count(1):
        path = Path(settings.state_dir or _default_root() / str(number)) / application_id
        with _open_id_file(path) as file:
            if try_lock(file):
                file.seek(0)
                known_id = file.read()
                if not known_id:
                    file.write(new_id)
                    file.flush()
                yield StateDirectory(path, known_id or new_id)
                return
        if settings.state_dir:
            raise UnusableSetting(
                f"Another program uses {path}. Choose another state_dir, or start one program with "
                "`run --processes 2` to have several processes."
            )


def existing_state_directories(settings: StreamsSettings, application_id: str) -> list[Path]:
    """Return the folders that programs with these settings have created on this machine."""
    if settings.state_store == "memory":
        return []
    parents = [Path(settings.state_dir)] if settings.state_dir else sorted(_default_root().iterdir())
    return [parent / application_id for parent in parents if (parent / application_id).exists()]


def _default_root() -> Path:
    """Return a folder in the temporary directory that only this user can access. Raises UnusableSetting."""
    try:
        root = Path(gettempdir()) / f"ottla-streams-{os.getuid()}"
        root.mkdir(mode=0o700, exist_ok=True)
    except OSError as error:
        raise UnusableSetting(f"There is no folder for the state: {error}. Set state_dir.") from None
    found = root.lstat()
    if found.st_uid != os.getuid() or found.st_mode & (stat.S_IRWXG | stat.S_IRWXO):
        raise UnusableSetting(f"Other users can access {root}. Delete it, or set state_dir.")
    return root


def _open_id_file(directory: Path) -> TextIO:
    try:
        directory.mkdir(parents=True, exist_ok=True)
        return (directory / "process-id").open("a+")
    except OSError as error:
        raise UnusableSetting(
            f"The state directory {directory} can't be written: {error.strerror}. Choose another state_dir."
        ) from None
