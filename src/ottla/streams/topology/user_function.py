"""A user's function for a step, and whether it takes the key of each record."""

from collections.abc import Callable
from inspect import isasyncgen, isawaitable, iscoroutine, isgenerator
from types import CoroutineType
from typing import Any, Final, NamedTuple

ONLY_AWAITED_BY: Final = "Only map_values_async awaits its function: use it to fetch what later steps need."


class UserFunction(NamedTuple):
    """A function of a step. With `takes_key`, its first argument is the key.

    Processors test `takes_key` themselves, because a wrapper would cost a call per record.
    """

    call: Callable[..., Any]
    takes_key: bool = False

    def called_with_key(self) -> Callable[..., Any]:
        """Return a function that takes the key as its first argument, whether or not `takes_key` is set."""
        call = self.call
        return call if self.takes_key else lambda _key, *values: call(*values)

    def negated(self) -> "UserFunction":
        """Return the opposite predicate."""
        call = self.call
        return self._replace(call=lambda *arguments: not holds(call(*arguments)))


def holds(result: object) -> bool:
    """Return whether the result of a predicate is true. Raises TypeError like `check_has_run`."""
    if result is True or result is False:
        return result
    check_has_run(result)
    return bool(result)


def discard(_key: Any, value: Any, _timestamp: int) -> None:
    """Discard the results of a step without children. Raises TypeError for a coroutine, which never ran."""
    new = value[0] if value.__class__ is tuple and value else value  # tables pass pairs of new and old value
    if new.__class__ is CoroutineType:
        check_has_run(new)


def check_has_run(result: object) -> None:
    """Raise TypeError if a function has returned a generator or an awaitable instead of a result."""
    if isgenerator(result):
        raise TypeError("A function returned a generator, which this step does not run. Remove `yield`.")
    if isawaitable(result) or isasyncgen(result):
        if iscoroutine(result):
            result.close()  # prevents Python's own warning
        raise TypeError(f"A function returned something that must be awaited. {ONLY_AWAITED_BY}")
