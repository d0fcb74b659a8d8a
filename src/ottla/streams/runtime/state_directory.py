"""An application's state directory, which only one program may use at a time."""

import logging
import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from tempfile import gettempdir
from typing import BinaryIO, NamedTuple

from ottla.client.runtime.ports import current_ports
from ottla.host.file_locks import try_lock
from ottla.host.system_calls import boot_id, is_private, user_id
from ottla.protocol.uuid import format_uuid
from ottla.streams.settings import StreamsSettings, UnusableSetting

_log = logging.getLogger("ottla.streams")


class StateDirectory(NamedTuple):
    """This program's state directory and the process id stored in it."""

    path: Path | None
    """The directory's path, or None if state is kept in memory."""
    process_id: str
    """The program's id in the group. It is persisted so that a killed program regains its tasks
    immediately."""


@contextmanager
def locked_state_directory(settings: StreamsSettings, application_id: str) -> Iterator[StateDirectory]:
    """Lock the application's directory in `state_dir`. By default, use the first free numbered directory.

    Raises UnusableSetting, for example if another program uses the same `state_dir`.
    """
    new_id = format_uuid(current_ports().entropy.uuid())
    if settings.state_store == "memory":
        yield StateDirectory(None, new_id)
        return

    root = Path(settings.state_dir or _default_root())
    for number in count(1):
        path = (root if settings.state_dir else root / str(number)) / application_id
        with _open_id_file(path) as file:
            if try_lock(file):
                yield StateDirectory(path, _load_or_store_id(file, path, new_id))
                return
        if settings.state_dir:
            raise UnusableSetting(f"Another program is using {path}. Choose another state_dir.")


def existing_state_directories(settings: StreamsSettings, application_id: str) -> list[Path]:
    """Return the directories that programs with these settings have created on this machine."""
    if settings.state_store == "memory":
        return []
    parents = [Path(settings.state_dir)] if settings.state_dir else sorted(_default_root().iterdir())
    return [parent / application_id for parent in parents if (parent / application_id).exists()]


def _load_or_store_id(file: BinaryIO, directory: Path, new_id: str) -> str:
    """Return the stored id, or store `new_id`. Raises UnusableSetting.

    Two programs must never share an id, so a stored id is tied to its file and to the running machine. A
    copied directory or a cloned machine gets a new id.
    """
    fingerprint = f"{socket.gethostname()} {boot_id()} {os.fstat(file.fileno()).st_ino}"
    try:
        file.seek(0)
        stored_id, _, stored_fingerprint = file.read().decode(errors="replace").partition("\n")
        if stored_fingerprint == fingerprint:
            return stored_id
        file.truncate(0)
        file.write(f"{new_id}\n{fingerprint}".encode())
    except OSError as error:
        raise _unwritable(directory, error) from None
    return new_id


def _default_root() -> Path:
    """Return the root directory for this user's application state. Raises UnusableSetting."""
    if chosen := os.environ.get("OTTLA_STATE_DIR"):
        try:
            Path(chosen).mkdir(mode=0o700, parents=True, exist_ok=True)
        except OSError as error:
            raise _unwritable(Path(chosen), error) from None
        return Path(chosen)

    with suppress(OSError, RuntimeError):  # in a container, home may be missing or read-only
        root = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "ottla/streams")
        root.mkdir(mode=0o700, parents=True, exist_ok=True)
        if os.access(root, os.W_OK):
            return root

    root = _temporary_root()
    _log.warning(
        "The home directory is not writable, so the state is stored in %s. If this state is lost, the next "
        "startup will take longer. Set state_dir to a durable directory.",
        root,
    )
    return root


def _temporary_root() -> Path:
    """Return a temporary directory that only this user can access. Raises UnusableSetting."""
    try:
        root = Path(gettempdir()) / f"ottla-streams-{user_id()}"
        root.mkdir(mode=0o700, exist_ok=True)
    except OSError:
        raise UnusableSetting(
            "The state can't be stored, because neither the home directory nor a temporary directory is "
            "writable. Set state_dir to a writable directory, or state_store to 'memory'."
        ) from None

    if not is_private(root.lstat()):
        raise UnusableSetting(f"Other users can access {root}. Delete it, or set state_dir.")
    return root


def _open_id_file(directory: Path) -> BinaryIO:
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        return (directory / "process-id").open("a+b", buffering=0)
    except OSError as error:
        raise _unwritable(directory, error) from None


def _unwritable(directory: Path, error: OSError) -> UnusableSetting:
    return UnusableSetting(
        f"Can't write to the state directory {directory}: {error.strerror}. Choose another state_dir."
    )
