"""Support for handlers that work in steps, so that the node can serve other clients in between.

Such a handler is a generator that yields after each step and returns its response. The node's state may
change between steps.
"""

from collections.abc import Callable, Generator, Iterable
from typing import Any, TypeVar

Item = TypeVar("Item")
Result = TypeVar("Result")
Steps = Generator[Any, None, Result]
"""A generator that yields after each step: either None, or a function to call in a worker thread (see
`run_in_worker`)."""


def run_in_worker(work: Callable[[], Result]) -> Steps[Result]:
    """Run `work` in a worker thread and return its result. `work` must not touch the node's state."""
    results: list[Result] = []
    while not results:  # the pipeline doesn't call the function, so yield it again for `large_requests.py`
        yield lambda: results.append(work())
    return results[0]


def run_to_completion(steps: Steps[Result]) -> Result:
    """Run `steps` to completion without pausing, and return the result.

    The number of steps must not depend on a request, or a client could block the event loop.
    """
    while True:
        try:
            work = next(steps)
        except StopIteration as end:
            result: Result = end.value
            return result
        assert work is None, "these steps must not need a worker thread"


def map_in_steps(handle: Callable[[Item], Result], items: Iterable[Item]) -> Steps[list[Result]]:
    """Call `handle` on each item, one per step, and return the results."""
    results = []
    for item in items:
        results.append(handle(item))
        yield
    return results
