"""Worker threads for requests that need long computations. The simulator runs the work inline."""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from typing import TypeVar

from ottla.protocol.records.work import WithJobs
from ottla.server.core.log.files.disk_waits import PAUSE, DiskWait
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.disk_steps import end_of
from ottla.server.runtime.loop.step_queue import StepQueue
from ottla.server.runtime.loop.tasks import Tasks

T = TypeVar("T")
_THREADS_MAX = 3
"""The thread limit, which bounds the memory used by decompressed records. The GIL caps throughput anyway."""


class Workers:
    """Runs functions on a small pool of threads, in FIFO order."""

    def __init__(self, tasks: Tasks) -> None:
        self._tasks = tasks
        self._threads = asyncio.Semaphore(_THREADS_MAX)
        self._running: dict[asyncio.Task[None], None] = {}
        self._steps = StepQueue()
        self._is_stopped = False

    def run(self, work: Callable[[], None], is_abandoned: Callable[[], bool]) -> Deferred[None]:
        """Run `work`, then settle the result. Work that is abandoned while queued is dropped."""
        return self._start(partial(self._run, work, is_abandoned))

    def _start(self, run: Callable[[Deferred[None]], Coroutine[None, None, None]]) -> Deferred[None]:
        done: Deferred[None] = Deferred()
        if self._is_stopped:
            return done

        task = self._tasks.start_for_client(run(done), done.fail)
        self._running[task] = None
        task.add_done_callback(self._running.pop)
        return done

    def run_jobs(self, computation: WithJobs[T], is_abandoned: Callable[[], bool]) -> Deferred[T]:
        """Run `computation`, executing its jobs in threads, and return its deferred result.

        If there are no jobs, the result is available immediately. An abandoned computation is dropped at its
        next `PAUSE`.
        """
        result: Deferred[T] = Deferred()

        def resume(_: None) -> None:
            try:
                job = next(computation)
            except StopIteration as end:
                result.settle(end.value)
            else:
                if job is PAUSE:
                    if is_abandoned():
                        return
                    job = self._steps.pause()
                if isinstance(job, DiskWait):
                    done = self._start(partial(_settle_after, job))
                else:
                    done = self.run(job.run, is_abandoned)
                done.then(resume).on_result(lambda _: None, result.fail)

        resume(None)
        return result

    async def stop(self) -> None:
        """Stop delivering job results. Called before the logs are closed."""
        self._is_stopped = True
        await self._tasks.end(self._running)

    async def _run(
        self, work: Callable[[], None], is_abandoned: Callable[[], bool], done: Deferred[None]
    ) -> None:
        must_wait = self._threads.locked()
        async with self._threads:
            if must_wait and is_abandoned():
                return
            await asyncio.to_thread(work)
        done.settle(None)


async def _settle_after(wait: DiskWait, done: Deferred[None]) -> None:
    await end_of(wait)
    done.settle(None)
