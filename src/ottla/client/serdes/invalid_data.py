"""Describes errors without the content of records. Keys, values and headers are private."""

import sys
from traceback import walk_tb
from types import FrameType
from typing import Final

_NOT_OF_AUTHORS: Final = sys.stdlib_module_names | {"ottla"}


class InvalidData(TypeError, ValueError):
    """A serde refuses a key or value. The message names fields and types, and never contains the data."""


def describe_error(error: BaseException) -> str:
    """Return a description of an error that is safe to log.

    The message of an error from other code can quote a record. So only its class and source line are
    returned. The line is the innermost one in the user's own code, even if a library raised the error.
    """
    if isinstance(error, InvalidData):
        return text_of(error)
    frames = list(walk_tb(error.__traceback__))
    if not frames:
        return type(error).__name__
    frame, line = (_of_author(frames) or frames)[-1]
    return f"{type(error).__name__} ({frame.f_code.co_filename.rpartition('/')[2]}, line {line})"


def _of_author(frames: list[tuple[FrameType, int]]) -> list[tuple[FrameType, int]]:
    """Return the frames of the package that Ottla has called, and of other code that is not a library."""
    foreign = [
        (frame, line)
        for frame, line in frames
        if _package(frame) not in _NOT_OF_AUTHORS and not frame.f_code.co_filename.startswith("<")
    ]
    return [
        (frame, line)
        for frame, line in foreign
        if _package(frame) == _package(foreign[0][0]) or not _is_installed(frame.f_code.co_filename)
    ]


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_installed(path: str) -> bool:
    return "-packages/" in path or not path.endswith(".py")  # compiled libraries have relative paths


def text_of(error: BaseException) -> str:
    """Return `str(error)`, which can quote a record.

    If that fails, return the placeholder that tracebacks use.
    """
    try:
        return str(error)
    except Exception:  # noqa: BLE001  # `__str__` is code of the user
        return "<exception str() failed>"
