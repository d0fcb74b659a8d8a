"""A simulated disk with a page cache. Only synced data is certain to survive a power loss.

A power loss keeps, drops or tears (at 512-byte sector boundaries) each write made since the file's last sync.
Likewise, it may undo any file creation, rename or removal since the directory's last sync. Killing the
process loses nothing.

Every file is evicted from the page cache every few seconds, so that all read paths are exercised with cold
files.
"""

import errno
from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from functools import partial
from random import Random

from ottla.host.ports import Done, File
from ottla.sim.loop import SimLoop
from ottla.sim.trace import Trace

_SECTOR = 512
_SYNC_MAX_S = 10.0
_READ_MAX_S = 0.5
_CACHED_S = 3.0
_CACHED_AFTER_LOAD_S = 10.0
_VOLUME_BYTES = 1 << 40


@dataclass(slots=True)
class Inode:
    """One file's current contents, its contents as of the last sync, and the changes in between."""

    content: bytearray = field(default_factory=bytearray)
    durable: bytes = b""
    changes: list[tuple[int, bytes | None]] = field(default_factory=list)
    """The changes since the last sync: (position, data) for a write, or (size, None) for a truncation."""
    cold_end: int = 0
    """The bytes below this position are not in the page cache."""
    cached_until_s: float = 0.0
    modified_ms: int | None = None
    """The wall-clock time of the last write, or None if the writer had no clock."""

    def write(self, position: int, data: bytes) -> None:
        if position > len(self.content):
            self.content.extend(bytes(position - len(self.content)))
        self.content[position : position + len(data)] = data
        self.changes.append((position, data))

    def truncate(self, size: int) -> None:
        if size < len(self.content):
            del self.content[size:]
        else:
            self.content.extend(bytes(size - len(self.content)))
        self.cold_end = min(self.cold_end, size)
        self.changes.append((size, None))

    def sync(self) -> None:
        self.durable = bytes(self.content)
        self.changes.clear()

    def flip(self, position: int, bit: int) -> None:
        """Flip a bit in the cache, and also on disk if that byte has been synced."""
        self.content[position] ^= 1 << bit
        if position < len(self.durable):
            durable = bytearray(self.durable)
            durable[position] ^= 1 << bit
            self.durable = bytes(durable)

    def write_torn(self, position: int, data: bytes, random: Random) -> None:
        """Write a random subset of the sectors."""
        start = position
        end = position + len(data)
        while start < end:
            sector_end = min(end, (start // _SECTOR + 1) * _SECTOR)
            if random.random() < 0.5:
                self.write(start, data[start - position : sector_end - position])
            start = sector_end

    def lose_power(self, random: Random) -> None:
        """Replace the contents with what survives a power loss."""
        survivor = Inode(bytearray(self.durable))
        for position, data in self.changes:
            fate = random.random()
            if fate < 0.4:
                continue
            if data is None:
                survivor.truncate(position)
            elif fate < 0.6:
                survivor.write_torn(position, data, random)
            else:
                survivor.write(position, data)

        self.content = survivor.content
        self.sync()


class SimDisk:
    """One machine's disk, which outlives the node processes that use it."""

    def __init__(self, loop: SimLoop, random: Random, trace: Trace) -> None:
        self._loop = loop
        self._random = random
        self.trace = trace
        self._files: dict[str, Inode] = {}
        self._dirs: dict[str, None] = {"/": None}
        self._durable_names: dict[str, Inode] = {}
        self._durable_dirs: dict[str, None] = {"/": None}
        self._renamed_dirs: list[tuple[str, str]] = []
        """Directory renames that haven't been synced yet, as (old, new) pairs, oldest first."""
        self.mean_sync_s = 0.002
        self.free_bytes: int | None = None
        """How many more bytes can be written before ENOSPC, or None for no limit."""
        self.capacity_bytes: int | None = None
        """The volume's size, or None for no limit. Unlike with `free_bytes`, removing files frees up
        space."""
        self.foreign_bytes = 0
        """The space on the volume that is taken up by other programs' files."""
        self.usable_bytes_max = _VOLUME_BYTES
        """A cap on the free space that `usage` reports.

        This simulates the blocks that a file system reserves for root. The cap doesn't affect writes.
        """
        self._hangs = 0
        """The number of active faults that are making the disk hang."""
        self._held: list[tuple[Callable[[], None], Context]] = []
        """Background work that is waiting for a hang to end, oldest first."""
        self.failing: dict[str, int] = {}
        """Maps an operation ("read", "write" or "sync") to the errno that it fails with.

        The operation keeps failing until its entry is removed.
        """
        self.failing_below = "/"
        """Failures only apply below this path, as if it were a separate volume."""
        self.life = 0
        self.is_corrupted = False
        """Whether the disk has a flipped bit that hasn't been repaired yet."""
        self._replacing: list[tuple[str, bytes, Done]] = []

    # --- methods of the `Disk` port ---------------------------------------------------------------

    def open(self, path: str) -> None:
        """Create the file if it does not exist. `Mount` returns the handle."""
        if path not in self._files:
            self._require_dir(_parent(path))
            self.maybe_fail("write", path)
            self._files[path] = Inode(cached_until_s=self._loop.time() + _CACHED_S)
            self.trace.note("create", path)

    def exists(self, path: str) -> bool:
        return path in self._files or path in self._dirs

    def is_dir(self, path: str) -> bool:
        return path in self._dirs

    def list(self, path: str) -> list[str]:
        self._require_dir(path)
        prefix = path.rstrip("/") + "/"
        names = [name for name in (*self._files, *self._dirs) if name.startswith(prefix)]
        return sorted({name[len(prefix) :] for name in names if "/" not in name[len(prefix) :]} - {""})

    def make_dir(self, path: str) -> None:
        if path not in self._dirs:
            if path != "/":
                self.make_dir(_parent(path))
            self._dirs[path] = None

    def read_all(self, path: str) -> bytes:
        self.maybe_fail("read", path)
        return bytes(self.inode(path).content)

    def replace(self, path: str, data: bytes) -> None:
        """Replace a file synchronously, after completing any pending replacements of it."""
        for pending in [replacement for replacement in self._replacing if replacement[0] == path]:
            self._replacing.remove(pending)
            self._replace_pending(*pending)
        self._replace(path, data)

    def _replace(self, path: str, data: bytes) -> None:
        temporary = path + ".tmp"
        self.open(temporary)
        self.inode(temporary).truncate(0)
        self.write(temporary, 0, data)
        self.sync(temporary)
        self.rename(temporary, path)

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        self.maybe_fail("write", old)
        self.trace.note("rename", old, new)
        if old in self._dirs:
            self._move_tree(old, new)
            self._renamed_dirs.append((old, new))
        else:
            self._files[new] = self.inode(old)
            del self._files[old]
        if durable:
            self.sync_dir(_parent(new))

    def remove(self, path: str) -> None:
        if path in self._files:
            self.trace.note("remove", path)
            del self._files[path]

    def remove_tree(self, path: str) -> None:
        self.trace.note("remove", path)
        prefix = path.rstrip("/") + "/"
        for name in [name for name in self._files if name == path or name.startswith(prefix)]:
            del self._files[name]
        for name in [name for name in self._dirs if name == path or name.startswith(prefix)]:
            del self._dirs[name]

    def sync_dir(self, path: str) -> None:
        """Make the current entries of the directory survive a power loss."""
        self.maybe_fail("sync", path)

        for name in [name for name in self._durable_names if _parent(name) == path]:
            if name not in self._files:
                del self._durable_names[name]
        for name in [name for name in self._durable_dirs if _parent(name) == path and name != "/"]:
            if name not in self._dirs:
                del self._durable_dirs[name]

        self._durable_names.update(
            (name, inode) for name, inode in self._files.items() if _parent(name) == path
        )
        self._durable_dirs.update((name, None) for name in self._dirs if _parent(name) == path)
        self._renamed_dirs = [rename for rename in self._renamed_dirs if _parent(rename[1]) != path]

    def usage(self, path: str) -> tuple[int, int]:
        total = self.capacity_bytes or _VOLUME_BYTES
        free = max(0, total - self.used_bytes) if self.free_bytes is None else self.free_bytes
        return total, min(free, self.usable_bytes_max)

    @property
    def used_bytes(self) -> int:
        return self.foreign_bytes + sum(len(inode.content) for inode in self._files.values())

    def sync_later(self, files: Sequence[File], done: Done, directories: Sequence[str] = ()) -> None:
        paths = [file.path for file in files]
        self._schedule(
            self._sync_duration_s(), partial(self._sync_all, self.life, paths, (*directories,), done)
        )

    def replace_later(self, path: str, data: bytes, done: Done) -> None:
        self._replacing.append((path, data, done))
        self._schedule(self._sync_duration_s(), partial(self._replace_next, self.life))

    def change_later(self, work: Callable[[], None], done: Done) -> None:
        self._run_later(self._sync_duration_s(), work, done)

    def is_cached(self, inode: Inode, position: int) -> bool:
        """Return whether the file is in the page cache from `position` onwards."""
        if self._loop.time() >= inode.cached_until_s:
            # A dirty page can't be evicted until it is written back, which doesn't happen while the disk
            # hangs.
            inode.cold_end = len(inode.durable if self._hangs else inode.content)
            inode.cached_until_s = self._loop.time() + _CACHED_S
        return position >= inode.cold_end

    def load_later(self, path: str, inode: Inode, done: Done) -> None:
        """Read a file into the page cache, which takes about as long as a sync."""

        def load() -> None:
            self.maybe_fail("read", path)
            inode.cold_end = 0
            inode.cached_until_s = self._loop.time() + _CACHED_AFTER_LOAD_S

        self._run_later(min(_READ_MAX_S, self._sync_duration_s()), load, done)

    def _run_later(self, duration_s: float, work: Callable[[], None], done: Done) -> None:
        """Run `work` halfway through `duration_s`, and call `done` at the end.

        A real worker also finishes its work before the event loop is notified.
        """
        life = self.life

        def run() -> None:
            failure = None
            try:
                if life == self.life:
                    work()
            except OSError as error:
                failure = error
            self._loop.call_later(duration_s / 2, self._call_back, life, done, failure)

        self._schedule(duration_s / 2, run)

    def _schedule(self, delay_s: float, work: Callable[[], None]) -> None:
        self._loop.call_later(delay_s, self._run_or_hold, work)

    def _run_or_hold(self, work: Callable[[], None]) -> None:
        if self._hangs:
            self._held.append((work, copy_context()))
        else:
            work()

    def _sync_duration_s(self) -> float:
        """Pick a random duration for a sync.

        Several faults may slow the disk at once, so the duration is capped.
        """
        return min(_SYNC_MAX_S, self._random.expovariate(1 / self.mean_sync_s))

    def remove_later(self, paths: Sequence[str]) -> None:
        self._schedule(0.01, partial(self._remove_all, self.life, list(paths)))

    def finish(self) -> None:
        """Simulate a clean process exit, which lets pending file replacements complete."""
        while self._replacing:
            self._replace_pending(*self._replacing.pop(0))
        self.kill()

    # --- faults ---------------------------------------------------------------------------------

    def hang(self) -> None:
        """Hold all background work until `release`. Writes to the page cache still succeed, as with XFS."""
        self._hangs += 1

    def release(self) -> None:
        """Undo one `hang`."""
        assert self._hangs, "only a hanging disk is released"
        self._hangs -= 1
        for work, context in self._held:
            self._loop.call_soon(self._run_or_hold, work, context=context)
        self._held = []

    def kill(self) -> None:
        """Simulate killing the process that uses the disk. Its pending operations never complete."""
        self.life += 1
        self._replacing.clear()

    def cut_power(self) -> None:
        """Simulate a power loss, which discards a random part of whatever wasn't synced."""
        self.kill()
        self._lose_renames()

        for name in sorted(set(self._files) | set(self._durable_names)):
            if self._files.get(name) is not self._durable_names.get(name) and self._random.random() < 0.5:
                self._restore_durable(name)
        for name in sorted(self._files):
            self._files[name].lose_power(self._random)

        self._drop_orphans()
        for name in list(self._files):  # if a file survives its removal, so does its directory
            self.make_dir(_parent(name))

        self._durable_names = dict(self._files)
        self._durable_dirs = dict(self._dirs)
        self.trace.note("power cut", len(self._files))

    def flip(self, path: str, position: int, bit: int) -> None:
        """Simulate bit rot by silently flipping one bit in a file."""
        self.trace.note("flip", path, position, bit)
        self.inode(path).flip(position, bit)
        self.is_corrupted = True

    def wipe(self) -> None:
        """Simulate replacing the disk with an empty one."""
        self._files = {}
        self._dirs = {"/": None}
        self._durable_names = {}
        self._durable_dirs = {"/": None}
        self._renamed_dirs = []
        self.trace.note("empty disk")

    def maybe_fail(self, operation: str, path: str) -> None:
        number = self.failing.get(operation)
        if number is not None and path.startswith(self.failing_below):
            raise OSError(number, f"simulated {errno.errorcode[number]}", path)

    def copied(self) -> "SimDisk":
        """Return an independent copy of the disk, for trying out a recovery."""
        copy = SimDisk(self._loop, self._random, Trace())
        copy._files = {path: Inode(bytearray(inode.content)) for path, inode in self._files.items()}
        copy._dirs = dict(self._dirs)
        return copy

    def contents(self, directory: str) -> dict[str, bytes]:
        """Return the contents of every file below `directory`, keyed by path."""
        prefix = directory.rstrip("/") + "/"
        return {path: bytes(inode.content) for path, inode in self._files.items() if path.startswith(prefix)}

    # --- internals ------------------------------------------------------------------------------

    def inode(self, path: str) -> Inode:
        found = self._files.get(path)
        if found is None:
            raise FileNotFoundError(errno.ENOENT, "no such file", path)
        return found

    def truncate(self, path: str, size: int) -> None:
        self.maybe_fail("write", path)
        self.trace.note("truncate", path, size)
        self.inode(path).truncate(size)

    def write(self, path: str, position: int, data: bytes) -> None:
        self.maybe_fail("write", path)
        self.trace.record_bytes(f"{path}@{position}", data)

        if self.capacity_bytes is not None and self.used_bytes + len(data) > self.capacity_bytes:
            raise OSError(errno.ENOSPC, "simulated: no space left", path)
        if self.free_bytes is not None and len(data) > self.free_bytes:
            self.inode(path).write(position, data[: self.free_bytes])
            self.free_bytes = 0
            raise OSError(errno.ENOSPC, "simulated: no space left", path)

        if self.free_bytes is not None:
            self.free_bytes -= len(data)
        self.inode(path).write(position, data)

    def sync(self, path: str) -> None:
        self.maybe_fail("sync", path)
        self.trace.note("sync", path)
        self.inode(path).sync()

    def _sync_all(
        self,
        life: int,
        paths: Sequence[str],
        directories: Sequence[str],
        done: Done,
    ) -> None:
        if life != self.life:
            return

        failure: OSError | None = None
        for path in paths:
            try:
                if path in self._files:  # skip removed files, which a real disk would sync harmlessly
                    self.sync(path)
            except OSError as error:
                failure = failure or error

        if failure is None:
            failure = self._sync_dirs(directories)
        done(failure)

    def _sync_dirs(self, directories: Sequence[str]) -> OSError | None:
        try:
            for path in directories:
                self._require_dir(path)
                self.sync_dir(path)
        except OSError as error:
            return error
        return None

    def _replace_next(self, life: int) -> None:
        if life == self.life and self._replacing:
            self._replace_pending(*self._replacing.pop(0))

    def _replace_pending(self, path: str, data: bytes, done: Done) -> None:
        """Replace the file, and schedule the caller's callback."""
        failure: OSError | None = None
        try:
            self._replace(path, data)
        except OSError as error:
            failure = error
        self._loop.call_soon(self._call_back, self.life, done, failure)

    def _call_back(self, life: int, done: Done, failure: OSError | None) -> None:
        if life == self.life:
            done(failure)

    def _remove_all(self, life: int, paths: Sequence[str]) -> None:
        if life == self.life:
            for path in paths:
                with suppress(OSError):  # if the disk is failing, the files are left behind
                    self.sync_dir(_parent(path))
                    self.remove_tree(path)

    def _lose_renames(self) -> None:
        """Undo some directory renames, newest first, as a journalling file system would."""
        kept = self._random.randint(0, len(self._renamed_dirs)) if self._renamed_dirs else 0
        for old, new in reversed(self._renamed_dirs[kept:]):
            self.remove_tree(old)  # anything with the old name was created after the rename
            self._move_tree(new, old)
        self._renamed_dirs = []

    def _restore_durable(self, name: str) -> None:
        durable = self._durable_names.get(name)
        if durable is None:
            self._files.pop(name, None)
        else:
            self._files[name] = durable

    def _drop_orphans(self) -> None:
        """Randomly lose directories that were created but never synced, along with their files."""
        for name in sorted(set(self._dirs) - set(self._durable_dirs)):
            if name in self._dirs and self._random.random() < 0.5:
                self.remove_tree(name)

    def _move_tree(self, old: str, new: str) -> None:
        prefix = old.rstrip("/") + "/"
        for names in (self._files, self._durable_names):
            for name in [name for name in names if name.startswith(prefix)]:
                names[new + "/" + name[len(prefix) :]] = names.pop(name)
        for dirs in (self._dirs, self._durable_dirs):
            for name in [name for name in dirs if name == old or name.startswith(prefix)]:
                del dirs[name]
                dirs[new + name[len(old) :]] = None

    def _require_dir(self, path: str) -> None:
        if path not in self._dirs:
            raise FileNotFoundError(errno.ENOENT, "no such directory", path)


def _parent(path: str) -> str:
    return path.rpartition("/")[0] or "/"
