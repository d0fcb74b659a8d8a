"""Calls the methods of a connector, whether they are asynchronous or block."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from inspect import isawaitable, iscoroutinefunction
from typing import Any, TypeVar

from ottla.connect.api.connector import MaybeAsync

Result = TypeVar("Result")


class Caller:
    """Runs all plain methods in one thread, because libraries such as `sqlite3` require that."""

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, "connector")

    async def call(self, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        """Return the result of a method. If the call is cancelled, a plain method still runs to its end."""
        result: Any
        if iscoroutinefunction(method):
            result = method(*arguments)
        else:
            result = await asyncio.get_running_loop().run_in_executor(self._thread, method, *arguments)
        final: Result = await result if isawaitable(result) else result
        return final

    def close(self) -> None:
        self._thread.shutdown(wait=False, cancel_futures=True)
