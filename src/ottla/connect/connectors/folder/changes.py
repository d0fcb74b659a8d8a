"""Collects the changes to the folder source's offsets that no record carries."""

import re
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from secrets import token_hex
from typing import Final

from ottla.connect.api.records import Position
from ottla.connect.connectors.folder.tracked_file import TrackedFile

ID: Final = re.compile(r"\d{8}T\d{12}-[0-9a-f]{4}")
"""A file's id: the UTC time at which it was first seen, and a random part for connectors that share a
folder."""
_TIME: Final = "%Y%m%dT%H%M%S%f"


class Changes:
    """The offsets to store or delete."""

    def __init__(self, ids: Iterable[str]) -> None:
        newest = max(filter(ID.fullmatch, ids), default="19700101T000000000000-")
        self._last_time = datetime.strptime(newest.partition("-")[0], _TIME).replace(tzinfo=UTC)
        self._is_kept: dict[TrackedFile, bool] = {}

    def new_partition(self, now_s: float) -> Position:
        """Return a partition whose id sorts after all earlier ones, even if the clock was set back."""
        self._last_time = max(datetime.fromtimestamp(now_s, UTC), self._last_time + timedelta(microseconds=1))
        return {"file": f"{self._last_time:{_TIME}}-{token_hex(2)}"}

    def update(self, file: TrackedFile) -> None:
        self._is_kept[file] = True

    def delete(self, file: TrackedFile) -> None:
        self._is_kept[file] = False

    def pop(self) -> list[tuple[Position, Position | None]]:
        """Return the offsets that have changed since the last call. None deletes an offset."""
        changed, self._is_kept = self._is_kept, {}
        return [(file.partition, file.offset if is_kept else None) for file, is_kept in changed.items()]
