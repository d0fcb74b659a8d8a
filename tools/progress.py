"""A progress indicator for setup steps. It must work before any packages are installed."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from threading import Event, Thread

_LOG_INTERVAL_S = 5


@contextmanager
def progress(label: str) -> Iterator[None]:
    """Show the elapsed seconds while the `with` block runs.

    On a terminal, a single line is updated in place. If stderr is redirected, a new line is printed every
    five seconds.
    """
    has_ended = Event()
    stream = sys.stderr

    def show() -> None:
        for seconds in count(1):
            if has_ended.wait(1):
                break
            if stream.isatty():
                print(f"\r{label} ... {seconds} s\x1b[K", end="", file=stream, flush=True)
            elif seconds % _LOG_INTERVAL_S == 1:
                print(f"{label} ... {seconds} s", file=stream, flush=True)

        if stream.isatty():
            print("\r\x1b[K", end="", file=stream, flush=True)

    thread = Thread(target=show, daemon=True)
    thread.start()

    try:
        yield
    finally:
        has_ended.set()
        thread.join()
