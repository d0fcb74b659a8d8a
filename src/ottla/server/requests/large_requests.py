"""Serves large requests without making other clients wait.

A request counts as large if it has many elements, or if its handler needs many steps (`steps.py`). Decoding
the request and encoding its response don't touch the node's state, so they run in a worker thread. The
handler runs on the event loop, for one time slice per iteration. To bound memory use, each client is served
only one large request at a time.
"""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from types import GeneratorType
from typing import Any, Final, Self, TypeVar
from weakref import WeakValueDictionary

from ottla.protocol.authorization import Session
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, TooManyElements
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.network.turns import SLICE_S
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.api import Api
from ottla.server.requests.context import RequestContext
from ottla.server.requests.request_limits import (
    SMALL_ELEMENTS_MAX,
    LimitedReader,
    elements_max,
    free_text_bytes,
)
from ottla.server.requests.request_metrics import RequestCounts
from ottla.server.requests.steps import Steps
from ottla.server.runtime.loop.tasks import Tasks

Result = TypeVar("Result")
_Call = Callable[[], Coroutine[Any, Any, tuple[Message, Any]]]
"""A coroutine function that returns the request and its handler's result."""
_WORKERS_MAX: Final = 2
"""The maximum number of threads for large requests, which leaves the executor's other threads free for DNS
lookups."""
_RESPONSE_BYTES_MAX: Final = 100 * 1024 * 1024


class LargeRequests:
    """Serves the large requests that arrive on one listener."""

    def __init__(self, tasks: Tasks) -> None:
        self._tasks = tasks
        self._workers = asyncio.Semaphore(_WORKERS_MAX)
        self._locks = WeakValueDictionary[Session, asyncio.Lock]()
        """A FIFO lock for each client with large requests."""

    def start(self, api: Api, frame: memoryview, context: RequestContext) -> Deferred[ResponseFrame]:
        """Serve a request that has too many elements to decode on the event loop. Raises ProtocolError."""
        limit = elements_max(context, is_in_steps=api.is_in_steps)
        if limit == SMALL_ELEMENTS_MAX:
            raise _too_large(api, limit, context)

        data = bytearray(frame)  # copy: the buffer gets reused, and appends set offsets in place
        free = free_text_bytes(context)
        source = LimitedReader(data, context.header.body_at, elements_max=limit, free_text_bytes=free)

        async def decode_and_call() -> tuple[Message, Any]:
            try:
                request = await self._in_worker(partial(api.request.read, source, context.version))
            except TooManyElements:
                raise _too_large(api, limit, context) from None
            _check_connected(context)
            context.started_s = context.clock.mono_s()
            return request, context.pipeline.call_handler(api, request, memoryview(data), context)

        return self._start(api, decode_and_call, len(data), context)

    def resume(
        self, api: Api, request: Message, steps: Steps[Any], size: int, context: RequestContext
    ) -> Deferred[ResponseFrame]:
        """Continue serving a request of `size` bytes whose handler still has steps to run."""

        async def call() -> tuple[Message, Any]:
            return request, steps

        return self._start(api, call, size, context)

    def finish(self, api: Api, steps: Steps[Any], context: RequestContext) -> Deferred[Any]:
        """Run `steps` to completion and return the result, or None if the client has disconnected."""

        async def run() -> Deferred[Any]:
            async with self._locks.setdefault(context.session, asyncio.Lock()):
                try:
                    return settled_deferred(await self._run_in_slices(api, steps, context))
                except _Disconnected:
                    return settled_deferred(None)

        return self._run(run())

    def _start(self, api: Api, call: _Call, size: int, context: RequestContext) -> Deferred[ResponseFrame]:
        if not context.is_forwarded:  # a broker's connection must outlive a failed request
            # Pause the connection, so that a later produce request can't overtake this request.
            context.connection.pause(PauseReason.LARGE_REQUEST)
        return self._run(self._serve(api, call, size, context))

    async def _serve(
        self, api: Api, call: _Call, size: int, context: RequestContext
    ) -> Deferred[ResponseFrame]:
        async with self._locks.setdefault(context.session, asyncio.Lock()):
            try:
                _check_connected(context)
                request, response = await call()
                if isinstance(response, GeneratorType):
                    response = await self._run_in_slices(api, response, context)
            except _Disconnected:
                return settled_deferred(None)
            except Exception as fault:
                context.pipeline.count_failure(api, fault, size, context)
                raise

            context.connection.resume(PauseReason.LARGE_REQUEST)
            response, counts = context.pipeline.account(api, request, response, size, context)
            if isinstance(response, Deferred) and response.available is not None:
                response = response.available

            if isinstance(response, Message):
                frame = await self._encode(api, counts, context, response)
            else:
                # Release the lock while the response is pending, because it may depend on other requests.
                pending = response if isinstance(response, Deferred) else settled_deferred(response)
                frame = pending.and_then(partial(self.encode_later, api, counts, context))
            return counts.record_pending(frame, size, context.started_s)

    async def _run_in_slices(self, api: Api, steps: Steps[Any], context: RequestContext) -> Any:
        """Run a handler's steps, one time slice at a time, and return its response."""
        mono_s = context.clock.mono_s
        work = None
        while True:
            await (asyncio.sleep(0) if work is None else self._in_worker(work))
            _check_connected(context)

            ends_s = mono_s() + SLICE_S
            try:
                while (work := next(steps)) is None and mono_s() < ends_s:
                    pass
            except StopIteration as end:
                return end.value
            except ApiError as error:
                return api.error_response(error)

    def encode_later(
        self, api: Api, counts: RequestCounts, context: RequestContext, response: Any
    ) -> Deferred[ResponseFrame]:
        """Encode a deferred response, and return its frame."""
        if isinstance(response, Message):
            return self._run(self._encode(api, counts, context, response))
        return settled_deferred(
            context.pipeline.encode(api, context.header, response, counts)
        )  # reads log files

    async def _encode(
        self, api: Api, counts: RequestCounts, context: RequestContext, response: Message
    ) -> Deferred[ResponseFrame]:
        worker_counts = RequestCounts(context.clock)  # only the event loop may update the node's counts
        encode = partial(context.pipeline.encode, api, context.header, response, worker_counts, _BoundedFrame)
        frame = await self._in_worker(encode)
        for error, count in worker_counts.errors.items():
            counts.errors[error] += count
        return settled_deferred(frame)

    def _run(self, work: Coroutine[Any, Any, Deferred[Result]]) -> Deferred[Result]:
        """Run `work` as a task, and return its result."""
        result = Deferred[Result]()

        def deliver(task: "asyncio.Task[Deferred[Result]]") -> None:
            if not task.cancelled() and task.exception() is None:
                task.result().on_result(result.settle, result.fail)

        self._tasks.start_for_client(work, result.fail).add_done_callback(deliver)
        return result

    async def _in_worker(self, work: Callable[[], Result]) -> Result:
        async with self._workers:
            return await asyncio.get_running_loop().run_in_executor(None, work)


class _Disconnected(Exception):
    """Raised when the client is no longer waiting for the response."""


class _BoundedFrame(bytearray):
    """A response frame that raises ProtocolError if it grows too large.

    Even a small request can produce a huge response, by naming a large item many times.
    """

    def __iadd__(self, data: Any) -> Self:  # type: ignore[misc]  # `+` is not used
        if len(self) > _RESPONSE_BYTES_MAX:
            raise ProtocolError(f"the response would be larger than {_RESPONSE_BYTES_MAX} bytes")
        self.extend(data)
        return self


def _check_connected(context: RequestContext) -> None:
    """Raise _Disconnected if the client's connection has closed.

    A connection never counts as closed while one of its produce requests is being served.
    """
    if context.connection.is_closed:
        raise _Disconnected


def _too_large(api: Api, limit: int, context: RequestContext) -> ProtocolError:
    return ProtocolError(
        f"{context.session.principal} may send at most {limit} elements in one {api.title} request"
    )
