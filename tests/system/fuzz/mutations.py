"""Corrupt a request frame at random. The API key and version stay unchanged."""

from collections.abc import Callable
from random import Random

_BODY_AT = 8
_LENGTHS = (
    b"\x7f\xff\xff\xff",
    b"\xff\xff\xff\xff",
    b"\x80\x00\x00\x00",
    b"\xff\xff\xff\xff\x0f",
    b"\x00\x0f\x42\x40",
)
_BYTES = (0x00, 0x01, 0x7F, 0x80, 0xFF)


def _flip(frame: bytearray, at: int, random: Random) -> None:
    frame[at] ^= 1 << random.randrange(8)


def _set(frame: bytearray, at: int, random: Random) -> None:
    frame[at] = random.choice(_BYTES)


def _cut(frame: bytearray, at: int, random: Random) -> None:
    del frame[at:]


def _drop(frame: bytearray, at: int, random: Random) -> None:
    del frame[at : at + random.randint(1, 9)]


def _repeat(frame: bytearray, at: int, random: Random) -> None:
    part = frame[at : at + random.randint(1, 60)]
    frame[at:at] = part * random.randint(1, 50)


def _set_length(frame: bytearray, at: int, random: Random) -> None:
    """Insert an excessive or negative length."""
    huge = random.choice(_LENGTHS)
    frame[at : at + len(huge)] = huge


def _randomize(frame: bytearray, at: int, random: Random) -> None:
    frame[at : at + 20] = random.randbytes(20)


_MUTATIONS: tuple[Callable[[bytearray, int, Random], None], ...] = (
    _flip,
    _flip,
    _set,
    _set,
    _cut,
    _drop,
    _repeat,
    _set_length,
    _randomize,
)


def mutate(frame: bytearray, random: Random) -> None:
    for _ in range(random.choice((1, 1, 1, 2, 5))):
        if len(frame) > _BODY_AT:
            random.choice(_MUTATIONS)(frame, random.randrange(_BODY_AT, len(frame)), random)
