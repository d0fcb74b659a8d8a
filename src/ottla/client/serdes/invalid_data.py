"""Describes errors without exposing record content, since keys, values and headers are private."""

import sys
from traceback import walk_tb
from types import FrameType
from typing import Final

_NON_USER_PACKAGES: Final = sys.stdlib_module_names | {"ottla"}
_CAUSES_MAX: Final = 3
_FRAMES_AT_EACH_END: Final = 5


class InvalidData(TypeError, ValueError):
    """A serde rejected a key or value. The message names fields and types, but never quotes the data."""


def describe_error(error: BaseException) -> str:
    """Return a description of an error that is safe to log.

    Because an error from other code may quote a record in its message, only its class and source line are
    returned. The line is the innermost one in the user's own code, even if a library raised the error.
    """
    if isinstance(error, InvalidData):
        return raw_error_message(error)

    frames = list(walk_tb(error.__traceback__))
    if not frames:
        return type(error).__name__
    frame, line = (_user_frames(frames) or frames)[-1]
    return f"{type(error).__name__} ({frame.f_code.co_filename.rpartition('/')[2]}, line {line})"


def format_safe_traceback(error: BaseException) -> str:
    """Format a traceback that is safe to log for an error and its explicit causes, innermost frame last.

    Each frame shows only its file, line and function, because messages and variables could quote a record.
    The frames that lead up to the user's code are omitted, as is the middle of a deep stack.
    """
    lines = _frame_lines(error)
    for _ in range(_CAUSES_MAX):
        if error.__cause__ is not None:
            error = error.__cause__
            lines += [f"Caused by {type(error).__name__}:", *_frame_lines(error)]
    return "\n".join(lines)


def _frame_lines(error: BaseException) -> list[str]:
    frames = list(walk_tb(error.__traceback__))
    start = frames.index(user_frames[0]) if (user_frames := _user_frames(frames)) else 0
    lines = [
        f'  File "{frame.f_code.co_filename}", line {line}, in {frame.f_code.co_name}'
        for frame, line in frames[start:]
    ]
    if len(lines) > 2 * _FRAMES_AT_EACH_END:
        lines[_FRAMES_AT_EACH_END:-_FRAMES_AT_EACH_END] = ["  ..."]
    return lines


def _user_frames(frames: list[tuple[FrameType, int]]) -> list[tuple[FrameType, int]]:
    """Return the user's frames: those in the package that Ottla called, or in other non-library code."""
    foreign = [
        (frame, line)
        for frame, line in frames
        if _package(frame) not in _NON_USER_PACKAGES and not frame.f_code.co_filename.startswith("<")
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


def raw_error_message(error: BaseException) -> str:
    """Return `str(error)`, which may quote a record.

    If `str` fails, return the same placeholder that tracebacks use.
    """
    try:
        return str(error)
    except Exception:  # noqa: BLE001  # a user-defined `__str__` can raise anything
        return "<exception str() failed>"
