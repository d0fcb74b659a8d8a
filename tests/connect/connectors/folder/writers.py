"""The senders in a generated history, and the rows that the topic must then hold."""

import os
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from random import Random

HEADER = "id,glucose\n"


@dataclass(eq=False)
class Version:
    """One version of a file. `rows` are those that it adds to the topic."""

    name: str
    text: str
    rows: list[str]
    is_gone: bool = False
    """Whether the sender has replaced or deleted it."""
    is_rewritten: bool = False
    """Whether an upload has emptied it, to write the same rows again."""


class Writer:
    """Changes files at random.

    `catch_up` lets the source work while no time passes, and returns whether the topic is complete. No source
    can notice a version that comes and goes while it doesn't run, so the writer calls that before it removes
    one.
    """

    def __init__(self, folder: Path, random: Random, catch_up: Callable[[], bool]) -> None:
        self.versions: list[Version] = []
        self._folder = folder
        self._random = random
        self._catch_up = catch_up
        self._numbers = count(1)

    @property
    def is_uploading(self) -> bool:
        return False

    def act(self) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        """Complete the file that is being written, if any."""

    def _new_rows(self) -> list[str]:
        return [f"r{next(self._numbers):04},125" for _ in range(self._random.randint(1, 3))]

    def _write(self, path: Path, text: str, mode: str = "a") -> None:
        with path.open(mode) as file:
            file.write(text)
        modified_s = next(self._numbers)  # the file system's clock is too coarse
        os.utime(path, (modified_s, modified_s))


class Exporter(Writer):
    """Delivers new, replaced, cumulative and repeated exports, by renaming or by uploading them in place."""

    def __init__(self, *arguments, uploads: bool, is_queue: bool) -> None:
        super().__init__(*arguments)
        self._uploads = uploads
        self._is_queue = is_queue
        self._upload: tuple[Path, list[str]] | None = None

    @property
    def is_uploading(self) -> bool:
        return self._upload is not None

    def act(self) -> None:
        if self._upload is None:
            actions = [self._deliver_new, self._replace, self._extend, self._repeat, self._append_after_move]
            self._random.choice(actions if self.versions else actions[:1])()
        elif self._random.random() < 0.7:
            self._continue_upload()
        else:
            self._catch_up()
            self._deliver_new()

    def finish(self) -> None:
        while self._upload is not None:
            self._continue_upload()

    def _deliver_new(self, name: str | None = None) -> None:
        rows = self._new_rows()
        self._deliver(name or self._new_name(), HEADER + self._lines(rows), rows)

    def _replace(self) -> None:
        old = self._random.choice(self.versions)
        self._catch_up()
        self._mark_gone(old.name)
        self._deliver_new(old.name)

    def _extend(self) -> None:
        old = self.versions[-1]
        is_complete = self._catch_up()
        if self._is_queue and not is_complete:
            return

        rows = self._new_rows()
        text = old.text.removesuffix("\n") + "\n" + self._lines(rows)
        self._deliver(old.name, text, _rows_in(text) if self._is_queue else rows)
        old.is_rewritten = self.is_uploading and not is_complete

    def _repeat(self) -> None:
        """Replace yesterday's file with one that has another name, but begins the same."""
        old = self.versions[-1]
        if self._catch_up():
            (self._folder / old.name).unlink(missing_ok=True)
            text = old.text.removesuffix("\n") + "\n" + self._lines(self._new_rows())
            self._deliver(self._new_name(), text, _rows_in(text))

    def _append_after_move(self) -> None:
        if self._is_queue and self._catch_up() and (moved := sorted(self._folder.glob("finished/*"))):
            rows = self._new_rows()
            self._write(self._random.choice(moved), "\n" + "".join(f"{row}\n" for row in rows))
            self.versions.append(Version(self._new_name(), HEADER, rows))
            self._catch_up()

    def _deliver(self, name: str, text: str, rows: list[str]) -> None:
        self.versions.append(Version(name, text, rows))
        path = self._folder / name
        if self._uploads and self._upload is None and self._random.random() < 0.6:
            cuts = [text.index(row) + len(row) - 1 for row in _rows_in(text) if self._random.random() < 0.6]
            first, *others = (text[a:b] for a, b in zip([0, *cuts], [*cuts, len(text)], strict=True))
            self._write(path, first, "w")
            self._upload = (path, others) if others else None
        else:
            self._write(self._folder / ".upload", text, "w")
            (self._folder / ".upload").replace(path)

    def _continue_upload(self) -> None:
        path, (piece, *others) = self._upload
        self._write(path, piece)
        self._upload = (path, others) if others else None

    def _mark_gone(self, name: str) -> None:
        for version in self.versions:
            version.is_gone |= version.name == name

    def _lines(self, rows: list[str]) -> str:
        return "\n".join(rows) + self._random.choice(["\n", "\n", ""])

    def _new_name(self) -> str:
        return f"export-{next(self._numbers)}.csv"


class Logger(Writer):
    """Appends to a log in arbitrary pieces, and rotates it by renaming."""

    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self._rest = ""
        self._log = self._folder / "lab.csv"

    def act(self) -> None:
        if not self._rest and self._log.exists() and self._random.random() < 0.3:
            self._rotate()
            return

        if not self._rest:
            rows = self._new_rows()
            self.versions.append(Version(self._log.name, "", rows))
            self._rest = HEADER * (not self._log.exists()) + "".join(f"{row}\n" for row in rows)
        size = self._random.randint(1, 2 * len(self._rest))
        self._write(self._log, self._rest[:size])
        self._rest = self._rest[size:]

    def finish(self) -> None:
        if self._rest:
            self._write(self._log, self._rest)
            self._rest = ""

    def _rotate(self) -> None:
        for number in reversed(range(1, len(list(self._folder.glob("lab.csv.*"))) + 1)):
            (self._folder / f"lab.csv.{number}").rename(self._folder / f"lab.csv.{number + 1}")
        self._log.rename(self._folder / "lab.csv.1")


def _rows_in(text: str) -> list[str]:
    return text.splitlines()[1:]
