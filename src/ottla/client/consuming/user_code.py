"""Calls functions of the application, so that nothing they raise can stop a client or its event loop."""

import asyncio
import contextvars
import inspect
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from typing import Any, TypeVar

from ottla.client.runtime.timed_call import run_in_thread

Result = TypeVar("Result")
_NO_YIELD = "handler must be a function without `yield`."


class Exit(BaseException):
    """A wrapper that carries an error to the application without any retry.

    SystemExit needs this wrapper, because raising it in a task would stop the event loop.
    """

    def __init__(self, error: BaseException) -> None:
        super().__init__()
        self.error = error


@contextmanager
def raising_exits() -> Iterator[None]:
    """Raise the error that an `Exit` carries. Only for code that runs in the application's task or thread."""
    try:
        yield
    except Exit as carrier:
        raise carrier.error from None


def check_plain(name: str, function: object) -> None:
    """Raise TypeError unless `function` is a plain function. The client does not await it."""
    if not callable(function) or inspect.iscoroutinefunction(function):
        raise TypeError(f"{name} must be a plain function, without `async`.")


def check_handler(handler: Callable[[Any], Any]) -> None:
    """Raise TypeError for a generator function.

    Calling a generator function does not run its body, so records would count as handled without being
    processed.
    """
    if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError(_NO_YIELD)


async def call_in_loop(function: Callable[..., Awaitable[Result]], *arguments: Any) -> Result:
    """Call a coroutine function.

    Raises Exit. Raises RuntimeError if the function raises CancelledError although the current task was not
    cancelled.
    """
    try:
        return await function(*arguments)
    except (SystemExit, KeyboardInterrupt) as error:
        raise Exit(error) from None
    except asyncio.CancelledError as error:
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise
        raise RuntimeError("A function of the application raised CancelledError.") from error


async def call_handler(threads: Executor | None, handler: Callable[[Any], Any], record: Any) -> Any:
    """Like `call_in_loop`, but a plain function runs in a thread, so that it does not delay heartbeats."""
    return await call_in_loop(_call_handler, threads, handler, record)


def call_plain(function: Callable[[Any], Any], argument: Any) -> Any:
    """Call a function whose outcome goes into a future. Raises Exit, and RuntimeError for StopIteration."""
    try:
        return function(argument)
    except (SystemExit, KeyboardInterrupt) as error:
        raise Exit(error) from None
    except StopIteration as error:  # a future can't hold StopIteration, and would never complete
        raise RuntimeError("A function of the application raised StopIteration.") from error


async def _call_handler(threads: Executor | None, handler: Callable[[Any], Any], record: Any) -> Any:
    if inspect.iscoroutinefunction(handler):
        result = await handler(record)
    else:
        run = contextvars.copy_context().run
        result = await run_in_thread(threads, run, call_plain, handler, record)
        if inspect.isawaitable(result):  # from a lambda that calls a coroutine function
            result = await result
    if inspect.isgenerator(result) or inspect.isasyncgen(result):  # a wrapper hid it from `check_handler`
        raise Exit(TypeError(_NO_YIELD))  # neither retries nor dead letters would help
    return result
