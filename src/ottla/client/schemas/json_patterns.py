"""Matches a JSON Schema's patterns in a child process, which ends if a value takes too long.

Python's `re` can backtrack for years on a pattern such as `(a+)+$`, and a thread can't be interrupted. A
linear-time engine doesn't suffice either, because ordinary schemas use lookaheads, as pydantic does for
`Decimal`.
"""

import atexit
import marshal
import os
import re
import signal
import sys
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from subprocess import DEVNULL, PIPE, Popen
from typing import Final

from ottla.client.serdes.invalid_data import InvalidData

_CPU_S_MAX: Final = 1
_TOO_SLOW: Final = (
    f"matching it against the patterns in its schema takes more than {_CPU_S_MAX} s. Avoid nested "
    "repetitions such as (a+)+"
)
_TIMED_OUT: Final = 1 if sys.platform == "win32" else -signal.SIGPROF
"""The exit code of a child whose time is up."""
_CHILD: Final = """
import faulthandler, marshal, re, signal, sys, time

def set_timer(seconds):
    if sys.platform != "win32":  # counts CPU time, so that a busy machine doesn't change the result
        signal.setitimer(signal.ITIMER_PROF, seconds)
    elif seconds:
        faulthandler.dump_traceback_later(seconds, exit=True)
    else:
        faulthandler.cancel_dump_traceback_later()

while True:
    patterns, texts, seconds = marshal.load(sys.stdin.buffer)
    set_timer(seconds)
    start = time.perf_counter(), time.process_time()
    try:
        count = sum(1 for pattern in patterns for text in texts if re.search(pattern, text))
    except (re.error, OverflowError, RecursionError):
        count = None
    spent = min(time.perf_counter() - start[0], time.process_time() - start[1])
    set_timer(0)
    marshal.dump((count, spent), sys.stdout.buffer)
    sys.stdout.buffer.flush()
"""
_idle: Final = defaultdict[int, list[Popen[bytes]]](list)
"""The children that no thread is using, by their parent's id, so that a forked process starts its own."""


class PatternMatcher:
    """Matches the strings in one value, which share one time limit."""

    def __init__(self) -> None:
        self._remaining_s: float = _CPU_S_MAX

    def count_matches(self, patterns: Iterable[str], texts: Iterable[str]) -> int:
        """Search each text for each pattern.

        Raises:
            InvalidData: If the value's time is up.
            re.error: If a pattern can't be compiled, which isn't the value's fault.
            OSError: If the child process fails.
        """
        request = list(patterns), list(texts), self._remaining_s
        if not (request[0] and request[1]):
            return 0

        count, spent_s = _ask_child(marshal.dumps(request))
        self._remaining_s -= spent_s
        if self._remaining_s <= 0:
            raise InvalidData(_TOO_SLOW)
        if count is None:
            raise re.error("A pattern in the schema isn't supported by Python's regular expressions.")
        return count


def _ask_child(request: bytes) -> tuple[int | None, float]:
    child = _take_child()
    assert child.stdin is not None, "the child reads from a pipe"
    assert child.stdout is not None, "the child writes to a pipe"
    try:
        child.stdin.write(request)
        child.stdin.flush()
        response: tuple[int | None, float] = marshal.load(child.stdout)  # noqa: S302  # from our own child
    except (EOFError, OSError):
        child.wait()
        _close(child)
        if child.returncode == _TIMED_OUT:
            raise InvalidData(_TOO_SLOW) from None
        raise ChildProcessError(
            f"The process that matches patterns exited with {child.returncode}."
        ) from None
    except BaseException:
        _close(child)
        raise

    _idle[os.getpid()].append(child)
    return response


def _take_child() -> Popen[bytes]:
    with suppress(IndexError):
        while (child := _idle[os.getpid()].pop()).poll() is not None:
            _close(child)
        return child

    # In its own session, the child survives a Ctrl-C that starts the application's graceful shutdown.
    command = [sys.executable, "-IS", "-c", _CHILD]
    return Popen(command, stdin=PIPE, stdout=PIPE, stderr=DEVNULL, start_new_session=True)


def _close(child: Popen[bytes]) -> None:
    with suppress(OSError), child:
        child.kill()


@atexit.register
def _close_idle() -> None:
    for child in _idle.pop(os.getpid(), ()):
        _close(child)
