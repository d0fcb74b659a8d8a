"""An asyncio event loop that runs in virtual time, jumping to the next timer whenever it is idle.

asyncio's own scheduling is unchanged, so callbacks that are due at the same time run in FIFO order. All
randomness comes from latencies and faults, which are drawn from a single seed. There are no threads: the
simulated disk uses timers instead.

Every callback belongs to the host whose code scheduled it. A host can be frozen, like a process that receives
SIGSTOP, and its callbacks are then held until it is thawed. A host can also have slow steps: whenever one of
its long computations pauses, virtual time passes before that computation continues.
"""

import asyncio
import heapq
import selectors
from collections.abc import Callable, Coroutine, Mapping
from contextvars import Context, ContextVar, copy_context
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from ottla.server.runtime.loop.step_queue import StepQueue

_ITERATIONS_MAX = 1_000_000
"""The most event loop iterations allowed in one simulation, which is about a hundred times the usual
number."""
_OUTSIDE = ""
_host: ContextVar[str] = ContextVar("host", default=_OUTSIDE)
Result = TypeVar("Result")


def context_of(host: str) -> Context:
    """Return a context for `host`'s callbacks. Anything that they schedule also belongs to that host.

    The context is a copy of the caller's, so that clients keep using the simulated clock and random numbers.
    """
    context = copy_context()
    context.run(_host.set, host)
    return context


def current_host() -> str:
    """Return the host whose callback is running."""
    return _host.get()


class Deadlock(Exception):
    """The simulation is stuck: either nothing is left to run, or the loop never finishes."""


class _IdleJump(selectors.BaseSelector):
    """A selector that advances the virtual clock instead of waiting for I/O."""

    def __init__(self, loop: "SimLoop") -> None:
        self.now = 0.0
        self._loop = loop
        self._iterations = 0
        self._keys: dict[int, selectors.SelectorKey] = {}

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        fd = fileobj if isinstance(fileobj, int) else fileobj.fileno()
        self._keys[fd] = selectors.SelectorKey(fileobj, fd, events, data)
        return self._keys[fd]

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        return self._keys.pop(fileobj if isinstance(fileobj, int) else fileobj.fileno())

    def get_map(self) -> Mapping[Any, selectors.SelectorKey]:
        return self._keys

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self._iterations += 1
        if self._iterations > self._loop.iterations_max:
            raise Deadlock("the simulation does not end")
        if timeout is None:
            raise Deadlock("no timer and no callback is left")

        self.now += max(timeout, self._loop.iteration_s)
        self._loop.hold_frozen_callbacks()
        return []


class SimLoop(asyncio.SelectorEventLoop):
    """An event loop with virtual time and a simulated network."""

    _ready: Any
    _scheduled: list[Any]

    def __init__(self, iterations_max: int = _ITERATIONS_MAX) -> None:
        self.iterations_max = iterations_max
        self.iteration_s = 0.0
        """How much virtual time each iteration takes.

        If this is 0, time stands still for as long as there are ready callbacks, so no timers expire.
        """
        self.slow_steps: dict[str, Callable[[], float]] = {}
        """For each host with slow steps, a function that is called at every pause and returns its length in
        seconds."""
        self._idle = _IdleJump(self)
        self._frozen: dict[str, list[asyncio.Handle]] = {}
        self._tasks: WeakKeyDictionary[asyncio.Task[Any], None] = WeakKeyDictionary()
        """All tasks that haven't been garbage collected yet, oldest first."""
        super().__init__(self._idle)
        self._clock_resolution = 1e-9
        self.network: Any = None

    def time(self) -> float:
        return self._idle.now

    def block(self, duration_s: float) -> None:
        """Advance the clock without running any callbacks, to simulate code that blocks the loop."""
        self._idle.now += duration_s

    def call_soon(  # type: ignore[override]  # asyncio's own types are stricter
        self, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> asyncio.Handle:
        """Schedule a callback for the next iteration, or for later if it is a slow step."""
        if self.slow_steps and (pause_s := self.slow_steps.get(current_host())) and self._is_step(callback):
            return self.call_later(pause_s(), callback, *args, context=context)
        return super().call_soon(callback, *args, context=context)

    def _is_step(self, callback: Callable[..., object]) -> bool:
        """Return whether a callback continues a computation that has paused to let other work run.

        Such a computation either uses a `StepQueue`, or is a task that reschedules itself with `sleep(0)`.
        """
        owner = getattr(callback, "__self__", None)
        return owner is not None and (isinstance(owner, StepQueue) or owner is asyncio.current_task(self))

    async def on(self, host: str, work: Coroutine[Any, Any, Result]) -> Result:
        """Run a coroutine on `host`."""
        task: asyncio.Task[Result] = self.create_task(work, context=context_of(host))
        return await task

    def create_task(self, coro: Any, **options: Any) -> "asyncio.Task[Any]":
        task = super().create_task(coro, **options)
        self._tasks[task] = None
        return task

    def report_unretrieved_exceptions(self) -> None:
        """Report unretrieved task exceptions now. asyncio would wait until the tasks are freed."""
        for task in list(self._tasks):
            if task._log_traceback:  # noqa: SLF001  # asyncio has no public API for this
                message = "Task exception was never retrieved"
                self.call_exception_handler({"message": message, "exception": task.exception()})

    async def create_server(self, protocol_factory: Any, host: Any = None, port: Any = None, **_: Any) -> Any:
        return self.network.listen(protocol_factory, host, port)

    async def getaddrinfo(self, host: Any, port: Any, **_: Any) -> Any:
        raise AssertionError("names are resolved by net/resolver.py, not by the threads of the event loop")

    @property
    def resolver(self) -> Any:
        """The resolver of the host whose callback is running."""
        return self.network.names.resolvers[current_host()]

    async def create_connection(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **_: Any
    ) -> Any:
        return await self.network.connect(protocol_factory, host, port)

    def run_in_executor(  # type: ignore[override]  # asyncio's own types are stricter
        self, executor: Any, func: Any, *args: Any
    ) -> "asyncio.Future[Any]":
        """Call `func` immediately, because the simulation has no threads."""
        result = self.create_future()
        try:
            result.set_result(func(*args))
        except Exception as error:  # noqa: BLE001  # passed on to the caller
            result.set_exception(error)
        return result

    # --- frozen hosts -----------------------------------------------------------------------------

    def freeze(self, host: str) -> None:
        """Stop running `host`'s callbacks, starting with the next iteration."""
        self._frozen.setdefault(host, [])

    def thaw(self, host: str) -> None:
        """Run the callbacks that `host` has missed, in order."""
        self._ready.extend(self._frozen.pop(host, ()))

    def thaw_all(self) -> None:
        """Run the callbacks that all frozen hosts have missed."""
        for host in list(self._frozen):
            self.thaw(host)

    def hold_frozen_callbacks(self) -> None:
        """Set aside any ready callbacks that belong to frozen hosts. Called between iterations."""
        if not self._frozen:
            return

        ready = list(self._ready)
        self._ready.clear()
        for handle in ready:
            self._frozen.get(host_of(handle), self._ready).append(handle)

        due_timers = []
        while self._scheduled and self._scheduled[0].when() <= self.time():
            timer = heapq.heappop(self._scheduled)
            held = self._frozen.get(host_of(timer))
            if held is None:
                due_timers.append(timer)
            else:
                timer._scheduled = False  # noqa: SLF001  # mirrors what asyncio does when it pops a timer
                held.append(timer)
        for timer in due_timers:
            heapq.heappush(self._scheduled, timer)


def host_of(handle: Any) -> str:
    """Return the host that a callback belongs to."""
    host: str = handle._context.get(_host, _OUTSIDE)  # noqa: SLF001  # asyncio has no public API for this
    return host
