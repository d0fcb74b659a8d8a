"""Calls the methods of a task's connector, and normalizes the errors that they raise."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar

from ottla.connect.api.calling import Caller
from ottla.connect.api.connector import Connector, MaybeAsync
from ottla.connect.api.errors import ConnectError, Retry, TaskStopped, explain
from ottla.connect.tasks.steps import PendingOperations

Result = TypeVar("Result")


class CallFailed(ConnectError):
    """A connector method raised the exception stored in `cause`."""

    def __init__(self, method: str, cause: Exception) -> None:
        advice = ""
        if isinstance(cause, ConnectionError | TimeoutError):
            advice = " (a connector can raise Retry to wait for its system)"
        super().__init__(f"The {method} failed: {explain(cause)}{advice}")
        self.cause = cause


class ConnectorCalls:
    """Makes one task's calls to its connector. `kind` is either "source" or "sink"."""

    def __init__(self, kind: str, steps: PendingOperations) -> None:
        self.kind = kind
        self.steps = steps
        self.caller = Caller()
        self.is_open = False
        """Whether the connector's `open` has returned, and its `close` has not been called since."""

    async def call(self, name: str, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        """Call a method, retrying whenever it raises Retry. Raises CallFailed or Interrupted."""
        attempt = partial(self.attempt, name, method, *arguments)
        return await self.steps.call_connector(f"the {self.kind}'s {name}", attempt)

    async def attempt(self, name: str, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        """Call a method once. Raises Retry, TaskStopped or CallFailed."""
        try:
            return await self.caller.call(method, *arguments)
        except (Retry, TaskStopped):
            raise
        except Exception as error:
            if isinstance(error, ExceptionGroup) and error.split(TaskStopped)[1] is None:
                raise TaskStopped from error
            if isinstance(error, ExceptionGroup) and error.split((Retry, TaskStopped))[1] is None:
                raise Retry(explain(_first_error(error))) from error
            raise CallFailed(f"{self.kind}'s {name}", _first_error(error)) from error

    async def reopen(self, connector: Connector) -> None:
        """Close and reopen the connector.

        Because `open` has worked before, any error that it raises now becomes Retry.
        """
        if self.is_open:
            self.is_open = False
            with suppress(Retry, CallFailed):  # closing a broken connection may fail
                await self.attempt("close", connector.close)

        self.steps.progress.thread_warning = None  # the warning was about the old connection's threads
        try:
            await self.attempt("open", connector.open)
        except CallFailed as error:
            raise Retry(f"The {self.kind} can't connect again: {explain(error.cause)}") from None
        self.is_open = True


def _first_error(error: Exception) -> Exception:
    """Unwrap the first error from a TaskGroup's exception group, or return any other error as is."""
    return _first_error(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error
