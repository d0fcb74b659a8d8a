"""Kafka's checkpoint file format: the version (0), an entry count, and one line per entry."""

from collections.abc import Iterator, Sequence

_VERSION = 0
_SHOWN_CHARACTERS_MAX = 80
"""How much of a malformed line to quote in the error message."""


class CheckpointDamaged(Exception):
    """The file is not a valid checkpoint. An operator must repair or remove it."""

    def __init__(self, path: str, line: str) -> None:
        super().__init__(f"Malformed line in checkpoint file [{path}]: {line[:_SHOWN_CHARACTERS_MAX]!r}")


def encode_checkpoint(lines: Sequence[str]) -> bytes:
    return "\n".join((str(_VERSION), str(len(lines)), *lines, "")).encode()


def parse_checkpoint(path: str, data: bytes, fields: int) -> Iterator[list[str]]:
    """Yield the fields of each entry, or nothing for an empty file. Raises CheckpointDamaged."""
    lines = data.decode(errors="replace").splitlines()
    if not lines:
        return
    if lines[0] != str(_VERSION):
        raise CheckpointDamaged(path, f"Unrecognised version:{lines[0]}, expected version: {_VERSION}")

    entries = lines[2:]
    if len(lines) > 1 and lines[1] != str(len(entries)):
        raise CheckpointDamaged(path, f"Expected [{lines[1]}] entries, but found only [{len(entries)}]")
    for line in entries:
        words = line.split()
        if len(words) != fields:
            raise CheckpointDamaged(path, line)
        yield words
