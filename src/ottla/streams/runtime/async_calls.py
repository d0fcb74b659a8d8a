"""Runs the calls made by asynchronous steps."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from inspect import isawaitable
from typing import Any, Final, NamedTuple

from ottla.client.core.failure_policy import HandlerTimedOut, SkippedByOperator
from ottla.client.runtime.timed_call import TimedCall
from ottla.client.runtime.timeouts import Timeouts
from ottla.streams.runtime.progress import Progress
from ottla.streams.tasks.pipeline import Call
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.failures import Failure

_CHECK_INTERVAL_MS: Final = 100
_STOPPING_MS: Final = 20_000
"""How long shutdown waits for a stage's calls. Kubernetes kills a process 30 seconds after SIGTERM."""
_UNSUPERVISED_TIMEOUT_MS: Final = 86_400_000


class CallsAbandoned(Exception):
    """The application is shutting down, and its calls didn't finish in time.

    This doesn't count as a record failure.
    """


class Supervision(NamedTuple):
    """The hooks that a running application uses to monitor its calls. Test drivers omit them."""

    timeout_ms: int
    progress: Progress
    keep_membership: Callable[[], None]
    stopped: asyncio.Event


async def finish_calls(task: StreamTask, supervision: Supervision | None = None) -> float:
    """Run a task's pending calls and later stages until every started record has been processed.

    Returns the per-record latency in seconds, which is the sum of each stage's longest call. Raises the same
    errors as `StreamTask.process`, as well as CallsAbandoned. If an error leaves the pipeline halted, calling
    this again resumes it.
    """
    latency_s = 0.0
    while task.pipeline.queue:
        if calls := task.pipeline.calls():
            latency_s += await _StageCalls(task, calls, supervision).run()
        if supervision is not None:
            supervision.progress.enter_step(task)
        task.pipeline.run_next_stage(task.runner.run)
    return latency_s


class _StageCalls:
    """Runs one stage's calls concurrently, while keeping calls for the same key in order.

    If a call fails and its record can't be skipped, the stage halts and the calls for later records are
    cancelled. Results from finished calls are kept, so that the next attempt repeats only the missing ones.
    """

    def __init__(self, task: StreamTask, calls: Sequence[Call], supervision: Supervision | None) -> None:
        self._task = task
        self._calls = calls
        self._supervision = supervision
        self._slots = {step: asyncio.Semaphore(limit) for step, limit in task.pipeline.concurrency.items()}
        self._now_s = asyncio.get_running_loop().time
        self._longest_s = 0.0
        self._started: list[asyncio.Task[Any]] = []
        self._halted_at = len(calls)
        self._failure: Failure | None = None
        """The failure that halted the stage."""
        self._running: dict[int, tuple[float, TimedCall[Any]]] = {}
        """The start time and `TimedCall` of each running call, by index."""
        self._cancelled: list[TimedCall[Any]] = []
        """The calls that were abandoned before they finished."""
        self._timeouts = Timeouts(_UNSUPERVISED_TIMEOUT_MS if supervision is None else supervision.timeout_ms)
        self._checks_since_stop = 0

    async def run(self) -> float:
        """Run the calls, and return the duration of the longest one in seconds.

        If an error halted the calls, raise that error.
        """
        last_of_key: dict[str, asyncio.Task[Any]] = {}
        for index, call in enumerate(self._calls):
            key = repr(call.key)  # keys aren't always hashable
            previous = None if call.key is None else last_of_key.get(key)
            last_of_key[key] = started = asyncio.create_task(self._call(index, previous))
            self._started.append(started)

        try:
            while awaited := self._pending_calls():
                _, pending = await asyncio.wait(awaited, timeout=_CHECK_INTERVAL_MS / 1000)
                if pending:
                    self._check()
        finally:
            self._timeouts.close()
            await self._cancel_the_rest()

        pipeline = self._task.pipeline
        has_progressed = pipeline.is_halted and any(call.has_ended for call in self._calls)
        pipeline.is_halted = self._failure is not None
        pipeline.has_progressed = has_progressed and pipeline.is_halted

        if self._failure is not None:
            self._task.runner.fail(*self._failure)
        return self._longest_s

    def _pending_calls(self) -> list[asyncio.Task[Any]]:
        return [call for call in self._started[: self._halted_at] if not call.done()]

    async def _call(self, index: int, previous: asyncio.Task[Any] | None) -> None:
        call = self._calls[index]
        if previous is not None:
            await asyncio.wait([previous])

        async with self._slots[call.step]:
            started_s = self._now_s()
            if self._supervision is not None and not self._running:
                self._supervision.progress.enter_step(self._task, call.work)
            timed = TimedCall(lambda: _awaitable(call.function()), self._timeouts, self._timeout_error)
            self._running[index] = started_s, timed

            try:
                call.result = await timed.result()
                call.has_ended = True
            except Exception as error:  # noqa: BLE001  # raised by `run` or by the call's `outcome`
                self._fail(index, error)
            finally:
                del self._running[index]
                if not timed.has_ended:
                    self._cancelled.append(timed)
                self._longest_s = max(self._longest_s, self._now_s() - started_s)

    def _timeout_error(self) -> HandlerTimedOut:
        return HandlerTimedOut(
            f"A call did not finish within handler_timeout_ms={self._timeouts.timeout_ms}."
        )

    def _fail(self, index: int, error: Exception) -> None:
        call = self._calls[index]
        if self._task.runner.give_up(failure := Failure(call.work, error)):
            call.error = error
            call.has_ended = True
        elif index < self._halted_at:
            self._halted_at = index
            self._failure = failure
            for later in self._started[index + 1 :]:
                later.cancel()

    def _check(self) -> None:
        """Report the longest-running call, and cancel any calls whose records were skipped."""
        if self._supervision is None:
            return

        _, progress, keep_membership, stopped = self._supervision
        self._checks_since_stop += stopped.is_set()
        if self._checks_since_stop * _CHECK_INTERVAL_MS > _STOPPING_MS:
            raise CallsAbandoned(f"Calls in task {self._task.id} did not finish within {_STOPPING_MS} ms.")

        keep_membership()
        for index, (started_s, timed) in reversed(self._running.items()):
            work = self._calls[index].work
            progress.enter_step(self._task, work, self._now_s() - started_s)
            if self._task.runner.given_up(work) is not None:
                timed.give_up(SkippedByOperator())

    async def _cancel_the_rest(self) -> None:
        if unfinished := [call for call in self._started if not call.done()]:
            for call in unfinished:
                if not call.cancelling():
                    call.cancel()
            await asyncio.wait(unfinished)

        for timed in self._cancelled:
            if not await timed.wait_until_ended_or_hung() and self._supervision is not None:
                self._supervision.progress.hung_calls[timed.task] = self._task.id
                timed.task.add_done_callback(self._supervision.progress.hung_calls.pop)


def _awaitable(result: object) -> Awaitable[Any]:
    if not isawaitable(result):
        raise TypeError(
            f"The map_values_async function returned a `{type(result).__name__}`, which can't be awaited. "
            "Write it with `async def`, or use `map_values` for a plain function."
        )
    return result


def has_running_loop() -> bool:
    """Return whether an event loop is running in this thread."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
