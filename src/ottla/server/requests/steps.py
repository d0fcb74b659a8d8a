"""Handlers that work in steps, between which the node may serve other clients.

Such a handler is a generator: it yields after each step, and returns its response. The state of the node may
change between two steps.
"""

from collections.abc import Callable, Generator, Iterable
from typing import TypeVar

Item = TypeVar("Item")
Result = TypeVar("Result")
Steps = Generator[None, None, Result]


def map_in_steps(handle: Callable[[Item], Result], items: Iterable[Item]) -> Steps[list[Result]]:
    """Return the results of `handle` for all items, with one step for each."""
    results = []
    for item in items:
        results.append(handle(item))
        yield
    return results
