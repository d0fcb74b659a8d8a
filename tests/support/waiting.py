"""Wait for a condition by polling.

Example: `wait_until(lambda: orders.isr, "a full ISR", equals=[1, 2, 3])` fails with
"Waited 60 s for a full ISR. Last value: [1, 2], expected: [1, 2, 3]".
"""

import asyncio
import inspect
import time
from collections.abc import Callable
from pathlib import Path
from subprocess import Popen
from typing import Any, TypeVar

Value = TypeVar("Value")
_ANY_TRUE_VALUE = object()


def wait_until(
    read: Callable[[], Value | None],
    what: str = "",
    *,
    equals: object = _ANY_TRUE_VALUE,
    timeout_s: float = 60,
    interval_s: float = 0.02,
    details: Callable[[], object] = str,
) -> Value:
    """Call `read` until it returns a true value, and return that value.

    Args:
        what: The goal, as a noun phrase. Default: the source code of `read`.
        equals: Wait for this value instead of any true value.
        details: Returns more text for a failure, such as the log of a process.

    Raises:
        AssertionError: The time is over. The message has the goal and the last value.
    """
    deadline = time.monotonic() + timeout_s
    while not _is_reached(value := read(), equals):
        if time.monotonic() >= deadline:
            raise AssertionError(_failure(timeout_s, what or _source(read), value, equals, details))
        time.sleep(interval_s)
    return value  # type: ignore[return-value]  # None only with `equals=None`


async def wait_until_async(
    read: Callable[[], object],
    what: str = "",
    *,
    equals: object = _ANY_TRUE_VALUE,
    timeout_s: float = 60,
    interval_s: float = 0.01,
    details: Callable[[], object] = str,
) -> None:
    """Like `wait_until`, on the clock of the event loop. If `read` returns a coroutine, it is awaited."""
    now_s = asyncio.get_running_loop().time
    start_s = now_s()
    value = None
    try:
        while True:
            result = read()
            value = await result if inspect.iscoroutine(result) else result
            if _is_reached(value, equals):
                return
            if now_s() - start_s >= timeout_s:
                raise AssertionError(_failure(timeout_s, what or _source(read), value, equals, details))
            await asyncio.sleep(interval_s)
    except asyncio.CancelledError as cancelled:  # the time limit of the whole test may end first
        cancelled.add_note(_failure(now_s() - start_s, what or _source(read), value, equals, details))
        raise


def wait_for_output(
    process: "Popen[Any]", output: Path, text: str, *, start: int = 0, timeout_s: float = 60
) -> None:
    """Wait until the file `output` has `text` after byte `start`. Fails immediately if the process ends."""

    def tail() -> str:
        return output.read_text(errors="replace")[-3_000:]

    def is_printed() -> bool:
        exit_code = process.poll()
        is_found = text.encode() in output.read_bytes()[start:]
        assert is_found or exit_code is None, f"The process ended before it printed {text!r}:\n{tail()}"
        return is_found

    wait_until(is_printed, f"{text!r} in {output}", timeout_s=timeout_s, details=tail)


def _is_reached(value: object, equals: object) -> bool:
    return bool(value) if equals is _ANY_TRUE_VALUE else value == equals


def _failure(waited_s: float, what: str, value: object, equals: object, details: Callable[[], object]) -> str:
    expected = "" if equals is _ANY_TRUE_VALUE else f", expected: {equals!r}"
    return f"Waited {waited_s:.3g} s for {what}. Last value: {value!r}{expected}\n{details()}".rstrip()


def _source(function: Callable[[], object]) -> str:
    try:
        return f"`{inspect.getsource(function).strip()}`"
    except (OSError, TypeError):  # a partial or built-in function
        return repr(function)
