"""Calls functions of the application, so that nothing they raise can stop a client or its event loop."""

import asyncio
import contextvars
import inspect
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from functools import partial
from types import AsyncGeneratorType, GeneratorType
from typing import Any, TypeVar

from ottla.client.runtime.timed_call import run_in_thread

Result = TypeVar("Result")
AsyncHandler = Callable[[Any], Awaitable[Any]]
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
        raise RuntimeError("Application code raised CancelledError.") from error


def as_async(handler: Callable[[Any], Any], threads: Executor | None) -> AsyncHandler:
    """Return a coroutine function. A plain `handler` runs in a thread, so that it delays no heartbeat."""
    return handler if inspect.iscoroutinefunction(handler) else partial(_call_in_thread, threads, handler)


async def call_handler(handler: AsyncHandler, argument: Any) -> Any:
    """Like `call_in_loop`, but also refuse a generator that a wrapper has hidden from `check_handler`."""
    result = await call_in_loop(handler, argument)
    if isinstance(result, (GeneratorType, AsyncGeneratorType)):
        raise Exit(TypeError(_NO_YIELD))  # neither retries nor dead letters would help
    return result


def call_plain(function: Callable[[Any], Any], argument: Any) -> Any:
    """Call a function whose outcome goes into a future. Raises Exit, and RuntimeError for StopIteration."""
    try:
        return function(argument)
    except (SystemExit, KeyboardInterrupt) as error:
        raise Exit(error) from None
    except StopIteration as error:  # a future can't hold StopIteration, and would never complete
        raise RuntimeError("Application code raised StopIteration.") from error


async def _call_in_thread(threads: Executor | None, handler: Callable[[Any], Any], argument: Any) -> Any:
    result = await run_in_thread(threads, contextvars.copy_context().run, call_plain, handler, argument)
    return await result if inspect.isawaitable(result) else result  # a lambda can return a coroutine
