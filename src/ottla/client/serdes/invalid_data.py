"""Describes errors without the content of records. Keys, values and headers are private."""

import sys
from traceback import walk_tb
from types import FrameType
from typing import Final

_NOT_OF_AUTHORS: Final = sys.stdlib_module_names | {"ottla"}
_CAUSES_MAX: Final = 3
_FRAMES_AT_EACH_END: Final = 5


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


def frames_of(error: BaseException) -> str:
    """Return file, line and function of each frame of an error and of its explicit causes, innermost last.

    It has no messages and no variables, which can quote a record. The frames that lead to the user's code are
    left out, and so is the middle of a deep stack.
    """
    lines = _frame_lines(error)
    for _ in range(_CAUSES_MAX):
        if error.__cause__ is not None:
            error = error.__cause__
            lines += [f"Caused by {type(error).__name__}:", *_frame_lines(error)]
    return "\n".join(lines)


def _frame_lines(error: BaseException) -> list[str]:
    frames = list(walk_tb(error.__traceback__))
    start = frames.index(of_author[0]) if (of_author := _of_author(frames)) else 0
    lines = [
        f'  File "{frame.f_code.co_filename}", line {line}, in {frame.f_code.co_name}'
        for frame, line in frames[start:]
    ]
    if len(lines) > 2 * _FRAMES_AT_EACH_END:
        lines[_FRAMES_AT_EACH_END:-_FRAMES_AT_EACH_END] = ["  ..."]
    return lines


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
