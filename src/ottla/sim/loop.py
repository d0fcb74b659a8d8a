"""An asyncio event loop in virtual time: when no callback is ready, the clock jumps to the next timer.

asyncio's own scheduling is unchanged, and first-in first-out at equal times. All randomness comes from
latencies and faults, which are drawn from one seed. There are no threads: the simulated disk uses timers.

Every callback belongs to the host whose code scheduled it. A host can be frozen, like a process by SIGSTOP.
Its callbacks then run when it is thawed.
"""

import asyncio
import heapq
import selectors
from collections.abc import Coroutine, Mapping
from contextvars import Context, ContextVar, copy_context
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

_ITERATIONS_MAX = 1_000_000
"""Limit for the event-loop iterations of one simulation: a hundred times the usual number."""
_OUTSIDE = ""
_host: ContextVar[str] = ContextVar("host", default=_OUTSIDE)
Result = TypeVar("Result")


def context_of(host: str) -> Context:
    """Return a context for callbacks of `host`. Everything that they schedule belongs to the host too.

    It is a copy of the caller's context, so that clients keep the simulated clock and random numbers.
    """
    context = copy_context()
    context.run(_host.set, host)
    return context


def current_host() -> str:
    """Return the host whose callback is running."""
    return _host.get()


class Deadlock(Exception):
    """No callback is ready and no timer is set, or the loop runs without end."""


class _IdleJump(selectors.BaseSelector):
    """A selector that advances the virtual clock instead of waiting for files."""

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
    """Event loop with virtual time and a simulated network."""

    _ready: Any
    _scheduled: list[Any]

    def __init__(self, iterations_max: int = _ITERATIONS_MAX) -> None:
        self.iterations_max = iterations_max
        self.iteration_s = 0.0
        """Duration of an iteration.

        If it is 0, no timer expires between iterations that have ready callbacks.
        """
        self._idle = _IdleJump(self)
        self._frozen: dict[str, list[asyncio.Handle]] = {}
        self._tasks: WeakKeyDictionary[asyncio.Task[Any], None] = WeakKeyDictionary()
        """All tasks that the garbage collector has not freed, oldest first."""
        super().__init__(self._idle)
        self._clock_resolution = 1e-9
        self.network: Any = None

    def time(self) -> float:
        return self._idle.now

    def block(self, duration_s: float) -> None:
        """Let time pass without running any callback, as code does that blocks the event loop."""
        self._idle.now += duration_s

    async def on(self, host: str, work: Coroutine[Any, Any, Result]) -> Result:
        """Run a coroutine as code of `host`."""
        task: asyncio.Task[Result] = self.create_task(work, context=context_of(host))
        return await task

    def create_task(self, coro: Any, **options: Any) -> "asyncio.Task[Any]":
        task = super().create_task(coro, **options)
        self._tasks[task] = None
        return task

    def report_unretrieved_exceptions(self) -> None:
        """Pass these to the exception handler now. asyncio does so only when it frees their tasks."""
        for task in list(self._tasks):
            if task._log_traceback:  # noqa: SLF001  there is no other way to learn it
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
        """Call `func` at once, as there are no threads."""
        result = self.create_future()
        try:
            result.set_result(func(*args))
        except Exception as error:  # noqa: BLE001  the caller gets it
            result.set_exception(error)
        return result

    # --- frozen hosts -----------------------------------------------------------------------------

    def freeze(self, host: str) -> None:
        """Stop running callbacks of `host`, from the next iteration on."""
        self._frozen.setdefault(host, [])

    def thaw(self, host: str) -> None:
        """Run the callbacks that `host` has missed, in order."""
        self._ready.extend(self._frozen.pop(host, ()))

    def thaw_all(self) -> None:
        """Run the callbacks that all frozen hosts have missed."""
        for host in list(self._frozen):
            self.thaw(host)

    def hold_frozen_callbacks(self) -> None:
        """Move ready callbacks of frozen hosts aside. Called between two iterations."""
        if not self._frozen:
            return
        ready = list(self._ready)
        self._ready.clear()
        for handle in ready:
            self._frozen.get(host_of(handle), self._ready).append(handle)
        living = []
        while self._scheduled and self._scheduled[0].when() <= self.time():
            timer = heapq.heappop(self._scheduled)
            aside = self._frozen.get(host_of(timer))
            if aside is None:
                living.append(timer)
            else:
                timer._scheduled = False  # noqa: SLF001  as asyncio does itself
                aside.append(timer)
        for timer in living:
            heapq.heappush(self._scheduled, timer)


def host_of(handle: Any) -> str:
    """Return the host that a callback belongs to."""
    host: str = handle._context.get(_host, _OUTSIDE)  # noqa: SLF001  there is no other way to learn it
    return host
