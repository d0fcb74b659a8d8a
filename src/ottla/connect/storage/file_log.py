"""A log backed by a standalone worker's offset file, like Kafka's `FileOffsetBackingStore`.

Kafka writes this file as a Java-serialized `HashMap<byte[], byte[]>`. This module can't read any other Java
structure.
"""

import asyncio
import json
import os
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from io import BytesIO
from pathlib import Path
from struct import pack
from typing import Final

from ottla.client.core.stored_offset import is_foreign
from ottla.connect.api.errors import ConnectError
from ottla.connect.core.entries import Entry
from ottla.connect.storage.log import Apply, apply_or_skip
from ottla.host.file_locks import try_lock
from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.system_calls import full_sync

_HASH_MAP: Final = (
    b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16\x60\xd1\x03\x00\x02"
    b"F\x00\x0aloadFactorI\x00\x09thresholdxp"
)
_SIZES: Final = ">fi2sii"
"""The struct layout for the load factor, threshold, block header, bucket count and entry count."""
_SIZE_AT: Final = 14
_FIRST_ARRAY: Final = b"r\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp"
_LATER_ARRAY: Final = b"q\x00\x7e\x00\x02"
"""A back-reference to the first array's class descriptor."""
_ARRAY = b"u"
_NULL = b"p"
_END = b"x"


class FileLog:
    """Keeps the latest value for each key, and rewrites the whole file on every change."""

    def __init__(self, path: Path) -> None:
        # Resolve symlinks, or a write would replace the link instead of its target.
        self._path = Path(os.path.realpath(path))
        self._writing = asyncio.Lock()
        self._values: dict[bytes, bytes] = {}

    @asynccontextmanager
    async def reading(self, apply: Apply) -> AsyncIterator[None]:
        """Read the file, and lock it against other workers. Raises ConnectError or OSError."""
        self._apply = apply
        self._path.parent.mkdir(DATA_DIRECTORY_MODE, parents=True, exist_ok=True)
        with self._path.with_name(f"{self._path.name}.lock").open("w") as lock:
            if not try_lock(lock):
                text = f"Another worker is using {self._path}. Choose another offset.storage.file.filename."
                raise ConnectError(text)

            try:
                self._values = decode(self._path.read_bytes() if self._path.exists() else b"")
                _check_json(self._values)
            except (ValueError, RecursionError):
                text = f"{self._path} is damaged. Restore it, or delete it to read all sources again."
                raise ConnectError(text) from None

            for number, (key, value) in enumerate(self._values.items()):
                apply_or_skip(apply, str(self._path), number, key, value)
            yield

    def bind_to_cluster(self, cluster_id: str) -> None:
        """Store the cluster id next to the file.

        Raises ConnectError if the offsets belong to another cluster.
        """
        note = self._path.with_name(f"{self._path.name}.cluster")
        before = note.read_text(errors="replace").strip() if note.exists() else ""
        if before == cluster_id:
            return

        if self._values and is_foreign(before, cluster_id):
            raise ConnectError(
                f"{self._path} was not written for the cluster {cluster_id}, which may be missing records "
                "that the file counts as sent, for example after a restore from a backup. Delete the file "
                f"to read all sources again, or write that id into {note} to keep the offsets. CDC can't "
                "resend old deletes, so first let its sinks catch up without it, and empty their copies of "
                "the tables."
            )
        note.write_text(cluster_id)

    async def append(self, entries: Sequence[Entry]) -> None:
        # Shield the write, so that a later write can't overtake it after a cancellation.
        await asyncio.shield(self._append(entries))

    async def _append(self, entries: Sequence[Entry]) -> None:
        async with self._writing:
            changed = {**self._values, **dict(entries)}
            values = {key: value for key, value in changed.items() if value is not None}
            try:
                await asyncio.to_thread(self._replace, encode(values))
            except OSError as error:
                raise ConnectError(f"{self._path} can't be written: {error.strerror}.") from None

            self._values = values
            for key, value in entries:
                self._apply(0, key, value)

    async def read_to_end(self) -> None:
        pass

    async def check(self) -> None:
        pass

    def _replace(self, content: bytes) -> None:
        temporary = self._path.with_name(f"{self._path.name}.tmp")
        with temporary.open("wb") as file:
            file.write(content)
            file.flush()
            full_sync(file.fileno())

        temporary.replace(self._path)
        directory = os.open(self._path.parent, os.O_RDONLY)
        try:
            full_sync(directory)
        finally:
            os.close(directory)


def encode(values: Mapping[bytes, bytes]) -> bytes:
    parts = [_HASH_MAP, pack(_SIZES, 0.75, 12, b"w\x08", 16, len(values))]
    for number, data in enumerate(data for pair in values.items() for data in pair):
        parts += [_ARRAY, _LATER_ARRAY if number else _FIRST_ARRAY, len(data).to_bytes(4), data]
    return b"".join([*parts, _END])


def decode(content: bytes) -> dict[bytes, bytes]:
    """Parse an offset file's content, which may be empty. Raises ValueError."""
    if not content:
        return {}

    source = BytesIO(content)
    _expect(source, _HASH_MAP)
    source.read(_SIZE_AT)
    pairs = [(_read_array(source), _read_array(source)) for _ in range(int.from_bytes(source.read(4)))]
    _expect(source, _END)
    return {key: value for key, value in pairs if key is not None and value is not None}


def _check_json(values: Mapping[bytes, bytes]) -> None:
    """Raise ValueError if an entry is corrupt.

    Skipping the entry would make its source resend everything.
    """
    for key, value in values.items():
        json.loads(key)
        json.loads(value)


def _read_array(source: BytesIO) -> bytes | None:
    start = source.read(1)
    if start == _NULL:
        return None
    if start != _ARRAY:
        raise ValueError("not an array")

    is_first = source.read(1) == _FIRST_ARRAY[:1]
    _expect(source, (_FIRST_ARRAY if is_first else _LATER_ARRAY)[1:])
    return source.read(int.from_bytes(source.read(4)))


def _expect(source: BytesIO, expected: bytes) -> None:
    if source.read(len(expected)) != expected:
        raise ValueError("not a map of byte arrays")
