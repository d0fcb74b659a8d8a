"""Recognizes the files in a directory from one scan to the next.

A file is known by its name and the checksum of the bytes that have been seen. Inodes are reused, and parts of
names mean nothing, so neither identifies a file. These are all the rules:

- A name is one document. If it still begins with the known bytes, the file continues.
- If the known bytes have moved to another name, the file continues on evidence of a rename: the modification
  time is unchanged, the old name is in use again, or the new name is excluded and not temporary. Without
  evidence, today's export would be taken for yesterday's deleted one, so the user's choice decides.
- Any other file is new.

A missing file is remembered for a day, because a network mount may appear empty for a while. It is forgotten
as soon as other content has been read under its name, because it is then no longer the topic's latest
version, and must be read again if it returns.
"""

import os
from bisect import bisect_right
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import chain
from pathlib import Path

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.folder.changes import Changes
from ottla.connect.connectors.folder.file_kinds import is_temporary
from ottla.connect.connectors.folder.losses import Losses
from ottla.connect.connectors.folder.tracked_file import (
    REMEMBERED_S,
    Changed,
    TrackedFile,
    modified_us,
    opened,
    prefixes,
    printable,
    scan_interval_s,
)
from ottla.connect.connectors.folder.waiting import CHOICES, Waiting

_Listing = dict[str, os.stat_result]
_Found = dict[str, TrackedFile]
_Rank = tuple[int, bool]
"""How new a file is: its modification time, and whether the pattern matches its name."""


class Tracker:
    """Keeps track of the files in one directory."""

    def __init__(
        self,
        folder: Path,
        files: Iterable[TrackedFile],
        changes: Changes,
        losses: Losses,
        is_wanted: Callable[[str], bool],
        waiting: Waiting,
        *,
        remembers_missing: bool = True,
    ) -> None:
        self._folder = folder
        self._files = dict.fromkeys(files)
        self._changes = changes
        self._losses = losses
        self._is_wanted = is_wanted
        self._waiting = waiting
        self._remembered_s = REMEMBERED_S if remembers_missing else -1
        self._scanned = (0, 0.0)
        """The directory's modification time at the last scan, and the time of that scan."""
        self._unread: list[TrackedFile] = []

        for file in list(self._files):
            if not file.position and not is_wanted(file.name):  # the pattern has changed
                self._forget(file)

    def unread(self, now_s: float) -> list[TrackedFile]:
        """Return the files with unread bytes, oldest first."""
        modified_ns = self._folder.stat().st_mtime_ns
        scanned_ns, scanned_s = self._scanned
        if modified_ns != scanned_ns or not 0 <= now_s - scanned_s < scan_interval_s(len(self._files)):
            self._scanned = (modified_ns, now_s)
            self._unread = sorted((file for file in self._scan(now_s) if file.has_unread_bytes), key=_age)
        return [file for file in self._unread if file.has_unread_bytes]

    def present(self) -> list[TrackedFile]:
        """Return the files that existed at the last scan, oldest first."""
        return sorted((file for file in self._files if file.seen is not None), key=_age)

    def release(self, file: TrackedFile) -> None:
        """Stop tracking a file, but keep its offset."""
        del self._files[file]

    def _scan(self, now_s: float) -> Iterable[TrackedFile]:
        self._forget_outdated(now_s)
        by_name: dict[str, list[TrackedFile]] = {}
        for file in self._files:
            by_name.setdefault(printable(file.name), []).append(file)

        listed = self._list()
        found: _Found = {}
        try:
            for name, status in listed.items():
                versions = by_name.get(printable(name))
                if versions and (continued := self._continued(name, status, versions)):
                    found[name] = self._see(continued, name, status, now_s)

            present = set(found.values())
            left = [file for file in self._files if file not in present and file.missing_since_s is None]
            if left:
                self._follow(left, found, by_name, now_s)
            if not self._waiting.is_chosen:
                self._check_successors(found, listed)
        except Changed:
            return ()

        new = [
            name for name in listed if name not in found and listed[name].st_size and self._is_wanted(name)
        ]
        for name in sorted(new, key=lambda name: (listed[name].st_mtime_ns, name)):
            found[name] = file = TrackedFile(self._changes.new_partition(now_s), name, self._folder / name)
            file.see(listed[name], now_s)
            self._files[file] = None

        for name, file in found.items():
            file.may_be_upload = not file.position and self._may_be_upload(file, by_name.get(name, ()))
        return found.values()

    def _list(self) -> _Listing:
        """List the regular files. Links are skipped, because they could point outside the allowed paths.

        Names that start with a dot are skipped too. They belong to unfinished uploads, which must never be
        mistaken for a known file that was renamed.
        """
        listed = {}
        with os.scandir(self._folder) as entries:
            for entry in entries:
                if entry.is_file(follow_symlinks=False) and not entry.name.startswith("."):
                    try:  # noqa: SIM105  # `suppress` would double the cost of an idle scan
                        listed[entry.name] = entry.stat(follow_symlinks=False)
                    except FileNotFoundError:
                        pass
        return listed

    def _continued(
        self, name: str, status: os.stat_result, versions: list[TrackedFile]
    ) -> TrackedFile | None:
        """Return the longest of a name's known versions that its file begins with."""
        for file in versions:
            if file.is_as_seen(status):
                return file

        with opened(self._folder / name, status) as descriptor:
            matching = [file for file in versions if file.known.size and file.begins(descriptor, status)]
        longest = max(matching, key=lambda file: (file.position, file.known.size), default=None)
        for file in matching:
            if longest is not None and file is not longest:  # an upload has grown into the file it replaced
                longest.place_us = longest.place_us or file.place_us
                self._forget(file)
        return longest

    def _follow(
        self, left: list[TrackedFile], found: _Found, by_name: dict[str, list[TrackedFile]], now_s: float
    ) -> None:
        """Add the files that have been renamed to `found`, and mark the others in `left` as missing."""
        listed = self._list()  # the first listing can miss a file that is renamed meanwhile
        ranks = {name: max(map(self._rank, versions)) for name, versions in by_name.items()}
        sizes = sorted({file.known.size for file in left} - {0})
        by_prefix: dict[tuple[int, int], dict[TrackedFile, None]] = {}
        for file in left:
            by_prefix.setdefault(file.known, {})[file] = None

        for name in sorted(listed.keys() - found.keys()):
            status = listed[name]
            with suppress(PermissionError), opened(self._folder / name, status) as descriptor:
                own = prefixes(descriptor, sizes[: bisect_right(sizes, status.st_size)])
                known = [by_prefix[prefix] for prefix in own if prefix in by_prefix]
                for file in chain.from_iterable(reversed(known)):
                    if self._is_renamed(file, name, listed, ranks.get(name, (0, False))):
                        del by_prefix[file.known][file]
                        file.edges = file.read_edges(descriptor)
                        found[name] = self._see(file, name, status, now_s)
                        break

        for files in by_prefix.values():
            for file in files:
                self._mark_missing(file, now_s)

    def _check_successors(self, found: _Found, listed: _Listing) -> None:
        """Raise ConnectError if a new file has the former name and the bytes of an excluded one."""
        for file in found.values():
            name = file.former_name
            if name in listed and name not in found and file.has_records:
                with opened(self._folder / name, listed[name]) as descriptor:
                    if file.begins(descriptor, listed[name]):
                        raise ConnectError(
                            f"{self._folder / name} begins like {printable(file.name)}, which had that name. "
                            f"It may be a cumulative export, or a new log. {CHOICES}"
                        )

    def _rank(self, file: TrackedFile) -> _Rank:
        return file.modified_us, self._is_wanted(file.name)

    def _is_renamed(self, file: TrackedFile, name: str, listed: _Listing, replaced: _Rank) -> bool:
        """Return whether `name`, which begins with a vanished file's known bytes, is that file."""
        modified = modified_us(listed[name])
        if not file.position:  # nothing has been delivered, so nothing can be skipped or repeated
            return True
        if self._rank(file) < replaced:  # rotation replaces older files, so an old version has come back
            return False

        is_unchanged = modified == file.modified_us
        if not (file.has_records or file.held or is_unchanged or file.name in listed):
            return False
        if not self._is_wanted(name) and not is_temporary(name):
            # A complete file needs no following, and its successor under the old name may continue it.
            is_done = is_unchanged and file.position == listed[name].st_size and self._waiting.expects_an_end
            return modified >= file.modified_us and not is_done
        if is_unchanged or file.name in listed:
            return True
        if not self._waiting.is_chosen:
            raise ConnectError(
                f"{self._folder / name} begins like {printable(file.name)}, which has disappeared. It may be "
                f"a new file, or a rotated log. {CHOICES}"
            )
        return self._waiting.is_for_logs

    def _see(self, file: TrackedFile, name: str, status: os.stat_result, now_s: float) -> TrackedFile:
        if name != file.name:
            file.former_name = None if self._is_wanted(name) else file.former_name or printable(file.name)
            file.name, file.path = name, self._folder / name
        elif file.is_as_seen(status):
            return file
        file.see(status, now_s)
        self._changes.update(file)
        return file

    def _mark_missing(self, file: TrackedFile, now_s: float) -> None:
        is_half_read = file.position > 0 and file.has_unread_bytes and not self._waiting.is_for_logs
        if file.held is not None or is_half_read:
            self._losses.add(file, now_s)
        file.held = file.place_us = file.seen = None
        file.missing_since_s = now_s
        self._changes.update(file)
        if not file.position or self._remembered_s < 0:
            self._forget(file)

    def _may_be_upload(self, file: TrackedFile, versions: Iterable[TrackedFile]) -> bool:
        """Return whether a file is shorter than a version that was read, and may begin the same way."""
        assert file.seen is not None, "the scan has just seen the file"
        longer = [old for old in versions if old.seen is None and old.position > file.seen.st_size]
        if not longer or self._waiting.is_for_logs:
            return False
        with suppress(Changed), opened(file.path, file.seen) as descriptor:
            return any(old.may_extend(descriptor) for old in longer)
        return True

    def _forget_outdated(self, now_s: float) -> None:
        missing = {file: file.missing_since_s for file in self._files if file.missing_since_s is not None}
        if missing:
            read_names = {file.name for file in self._files if file.position and file not in missing}
            for file, since_s in missing.items():
                if file.name in read_names or now_s - since_s > self._remembered_s:
                    self._forget(file)

    def _forget(self, file: TrackedFile) -> None:
        del self._files[file]
        self._changes.delete(file)


def _age(file: TrackedFile) -> tuple[int, str]:
    return file.place_us or file.modified_us, file.name
