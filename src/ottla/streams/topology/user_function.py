"""Wraps the functions that users pass to steps, and checks their results."""

from collections.abc import Callable
from inspect import isasyncgen, isawaitable, iscoroutine, isgenerator
from types import CoroutineType
from typing import Any, Final, NamedTuple

ONLY_AWAITED_BY: Final = "Only map_values_async awaits its function: use it to fetch what later steps need."


class UserFunction(NamedTuple):
    """A user's function for a step. With `takes_key`, its first argument is the key.

    Processors check `takes_key` themselves, because a wrapper would cost an extra call per record.
    """

    call: Callable[..., Any]
    takes_key: bool = False

    def as_keyed_function(self) -> Callable[..., Any]:
        """Return a function that takes the key as its first argument, whether or not `takes_key` is set."""
        call = self.call
        return call if self.takes_key else lambda _key, *values: call(*values)

    def negated(self) -> "UserFunction":
        """Return the opposite predicate."""
        call = self.call
        return self._replace(call=lambda *arguments: not holds(call(*arguments)))


def holds(result: object) -> bool:
    """Return whether a predicate's result is true. Raises TypeError as `check_is_plain_result` does."""
    if result is True or result is False:
        return result
    check_is_plain_result(result)
    return bool(result)


def discard(_key: Any, value: Any, _timestamp: int) -> None:
    """Discard the result of a step that has no children.

    Raises TypeError if the result is a coroutine that never ran.
    """
    new = value[0] if value.__class__ is tuple and value else value  # tables forward (new, old) pairs
    if new.__class__ is CoroutineType:
        check_is_plain_result(new)


def check_is_plain_result(result: object) -> None:
    """Raise TypeError if a function returned a generator or an awaitable instead of a result."""
    if isgenerator(result):
        raise TypeError("A function returned a generator, which this step does not run. Remove `yield`.")
    if isawaitable(result) or isasyncgen(result):
        if iscoroutine(result):
            result.close()  # prevents Python's own warning
        raise TypeError(f"A function returned something that must be awaited. {ONLY_AWAITED_BY}")
