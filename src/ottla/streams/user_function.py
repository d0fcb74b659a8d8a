"""The function that the user passes to a step, which gets the key of each record or does not."""

from collections.abc import Callable
from typing import Any, NamedTuple


class UserFunction(NamedTuple):
    """A function of a step. With `takes_key`, its first argument is the key.

    Processors choose between the two calls themselves, because a wrapper would cost a call per record.
    """

    call: Callable[..., Any]
    takes_key: bool = False

    def called_with_key(self) -> Callable[..., Any]:
        """Return a function whose first argument is the key in any case."""
        call = self.call
        return call if self.takes_key else lambda _key, *values: call(*values)

    def negated(self) -> "UserFunction":
        """Return the opposite predicate."""
        call = self.call
        return self._replace(call=lambda *arguments: not call(*arguments))
