"""Invokes connector methods, which may be either asynchronous or blocking."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from inspect import isawaitable, iscoroutinefunction
from typing import Any, TypeVar

from ottla.client.runtime.timed_call import run_in_thread
from ottla.connect.api.connector import MaybeAsync, Source
from ottla.connect.api.errors import ConnectError, explain

Result = TypeVar("Result")


class UncaughtStopIteration(RuntimeError):
    """Wraps a StopIteration raised by a synchronous method, since a future can't carry one."""


class Caller:
    """Calls a connector's methods.

    All synchronous methods run in one thread, because libraries such as `sqlite3` require that.
    """

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, "connector")

    async def call(self, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        """Call a method and return its result. Cancellation doesn't interrupt a synchronous method.

        An error that does not derive from `Exception`, such as SystemExit, becomes a ConnectError.
        """
        result: Any
        try:
            if iscoroutinefunction(method) or _is_default(method):
                result = method(*arguments)
            else:
                result = await run_in_thread(self._thread, _call_plain, method, arguments)
            final: Result = await result if isawaitable(result) else result
        except BaseException as error:
            if isinstance(error, Exception | GeneratorExit) or _is_cancellation(error):
                raise
            raise ConnectError(explain(error)) from error
        return final

    def close(self) -> None:
        self._thread.shutdown(wait=False, cancel_futures=True)


def _is_default(method: object) -> bool:
    """Return whether a method is inherited from the base class.

    The default implementations never block, so they don't need to run in a thread.
    """
    return getattr(method, "__module__", None) == Source.__module__


def _is_cancellation(error: BaseException) -> bool:
    task = asyncio.current_task()
    return isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling() > 0


def _call_plain(method: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    try:
        return method(*arguments)
    except StopIteration as error:
        raise UncaughtStopIteration().with_traceback(error.__traceback__) from error
    except BaseException as error:
        if isinstance(error, Exception):
            raise
        # Wrap the error, which would otherwise stop the event loop.
        raise ConnectError(explain(error)) from error
