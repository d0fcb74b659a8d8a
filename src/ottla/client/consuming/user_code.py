"""Calls application code safely, so that nothing it raises can stop a client or its event loop."""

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
    """Carries an error straight to the application, bypassing any retries.

    SystemExit needs this wrapper, because raising it in a task would stop the event loop.
    """

    def __init__(self, error: BaseException) -> None:
        super().__init__()
        self.error = error


@contextmanager
def unwrap_exits() -> Iterator[None]:
    """Unwrap an `Exit` and raise its error. Use this only in the application's own task or thread."""
    try:
        yield
    except Exit as carrier:
        raise carrier.error from None


def check_synchronous(name: str, function: object) -> None:
    """Raise TypeError unless `function` is synchronous, since the client won't await it."""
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
    """Call and await a coroutine function from the application.

    SystemExit and KeyboardInterrupt are wrapped in Exit. If the function raises CancelledError even though
    the current task wasn't cancelled, RuntimeError is raised instead.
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
    """Make `handler` awaitable.

    A synchronous handler runs in a thread, so that it can't delay heartbeats.
    """
    return handler if inspect.iscoroutinefunction(handler) else partial(_call_in_thread, threads, handler)


async def call_handler(handler: AsyncHandler, argument: Any) -> Any:
    """Like `call_in_loop`, but also reject a handler that returns a generator.

    `check_handler` can't detect a generator function that is hidden behind a wrapper.
    """
    result = await call_in_loop(handler, argument)
    if isinstance(result, (GeneratorType, AsyncGeneratorType)):
        raise Exit(TypeError(_NO_YIELD))  # neither retries nor dead letters would help
    return result


def call_synchronous(function: Callable[[Any], Any], argument: Any) -> Any:
    """Call a function, converting errors that a future can't carry into Exit or RuntimeError."""
    try:
        return function(argument)
    except (SystemExit, KeyboardInterrupt) as error:
        raise Exit(error) from None
    except StopIteration as error:  # a future can't hold StopIteration, and would never complete
        raise RuntimeError("Application code raised StopIteration.") from error


async def _call_in_thread(threads: Executor | None, handler: Callable[[Any], Any], argument: Any) -> Any:
    result = await run_in_thread(threads, contextvars.copy_context().run, call_synchronous, handler, argument)
    return await result if inspect.isawaitable(result) else result  # a lambda can return a coroutine
