"""Closes every part of a client, even if the close itself is cancelled."""

from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack


def closing(*steps: Callable[[], Awaitable[None]]) -> AsyncExitStack:
    """Return a context manager that runs all `steps` in order on exit, even if a step fails or is cancelled.

    Each step must release its tasks and connections, no matter what happens at its own `await`s.
    """
    stack = AsyncExitStack()
    for step in reversed(steps):
        stack.push_async_callback(step)
    return stack
