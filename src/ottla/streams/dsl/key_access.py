"""Support for `with_key()`, which passes each record's key to the next step's functions.

Each DSL class has a `*Key` type parameter, and declares its functions as `Callable[[*Key, V], …]`. The
parameter is empty in `Stream[K, V]`, while `with_key()` returns a `Stream[K, V, K]`. This lets type checkers
infer a lambda's parameters without overloads, and means that steps never have to guess from a function's
signature.
"""

from collections.abc import Callable
from copy import copy
from typing import Any

from ottla.streams.topology.types import check_signature
from ottla.streams.topology.user_function import UserFunction


class KeyAccess:
    """Base class for the DSL classes that offer `with_key`."""

    _takes_key = False

    def _with_key(self) -> Any:
        """Return a copy whose steps pass the key to their functions."""
        keyed = copy(self)
        keyed._takes_key = True  # noqa: SLF001  # `keyed` is an instance of this class
        return keyed

    def _function(
        self, function: Callable[..., Any], *values: str, may_be_async: bool = False
    ) -> UserFunction:
        """Wrap a user's function, raising TypeError if it can't accept the step's arguments."""
        check_signature(function, *self._arguments(*values), may_be_async=may_be_async)
        return UserFunction(function, self._takes_key)

    def _arguments(self, *values: str) -> tuple[str, ...]:
        return ("key", *values) if self._takes_key else values
