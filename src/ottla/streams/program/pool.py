"""A pool of worker processes that run one application on this machine."""

import logging
import multiprocessing
import signal
import time
from collections.abc import Callable
from multiprocessing.connection import wait
from multiprocessing.process import BaseProcess
from typing import Any, NamedTuple

from ottla.client.runtime.ports import current_ports
from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff

_SIGNAL_CHECK_S = 0.1
"""The longest that the pool takes to react to a signal."""
_BACKOFF = Backoff(initial_ms=100, max_ms=30_000)
_HEALTHY_S = 60.0
"""Once a process has run for this long, its restart backoff is reset."""
_log = logging.getLogger("ottla.streams")


class WorkerFailed(Exception):
    """A worker process exited with an error, which it has already printed."""


class ProcessStart(NamedTuple):
    """When a process last started or will next start, and how many times it has exited early."""

    at_s: float
    failures: int = 0

    def restart(self, now_s: float, entropy: Entropy) -> "ProcessStart":
        """Schedule the restart of a process that exited at `now_s`, and update its failure count."""
        failures = 1 if now_s - self.at_s >= _HEALTHY_S else self.failures + 1
        return ProcessStart(now_s + _BACKOFF.delay_s(failures, entropy), failures)


class Pool:
    """Starts worker processes, and restarts any that are killed.

    SIGTTIN adds a process, and SIGTTOU removes a process.
    """

    def __init__(self, work: Callable[[int], None], processes: int) -> None:
        """Each process calls `work` with its own number. Numbers start at 1."""
        self._work = work
        self._is_stopping = False
        self._running: dict[int, BaseProcess] = {}
        self._count = processes
        self._starts: dict[int, ProcessStart] = {}
        self._terminated: set[int] = set()
        """Processes that were sent SIGTERM and are finishing their transaction. A second SIGTERM kills
        them."""

    def run(self) -> None:
        """Run until all processes have exited after SIGINT or SIGTERM. Raises WorkerFailed."""
        previous_handlers = {
            number: signal.signal(number, self._stop) for number in (signal.SIGINT, signal.SIGTERM)
        }
        previous_handlers |= {
            number: signal.signal(number, self._resize) for number in (signal.SIGTTIN, signal.SIGTTOU)
        }

        failed = False
        try:
            while self._running or not self._is_stopping:
                self._start_and_terminate()
                wait([process.sentinel for process in self._running.values()], _SIGNAL_CHECK_S)
                for number, process in list(self._running.items()):
                    if process.exitcode is None:
                        continue
                    del self._running[number]
                    if process.exitcode > 0:
                        failed = self._is_stopping = True
                    elif not self._is_stopping and number not in self._terminated:
                        self._back_off(number, "was killed" if process.exitcode else "has stopped")
                    self._terminated.discard(number)
        finally:
            for number, handler in previous_handlers.items():
                signal.signal(number, handler)

        if failed:
            raise WorkerFailed("A process failed. See the error above.")

    def _back_off(self, number: int, reason: str) -> None:
        """Delay the restart, so that a process that crashes immediately can't cause constant rebalances."""
        now_s = time.monotonic()
        self._starts[number] = self._starts[number].restart(now_s, current_ports().entropy)
        delay_s = round(self._starts[number].at_s - now_s, 3)
        _log.warning("Process %d %s. Restarting it in %g s.", number, reason, delay_s)

    def _resize(self, number: int, _frame: object) -> None:
        self._count = max(1, self._count + (1 if number == signal.SIGTTIN else -1))

    def _start_and_terminate(self) -> None:
        """Start the processes that are missing, and terminate those that are no longer wanted."""
        wanted = set() if self._is_stopping else set(range(1, self._count + 1))
        now_s = time.monotonic()
        self._starts = {number: self._starts.get(number, ProcessStart(now_s)) for number in wanted}

        for number in sorted(wanted - self._running.keys()):
            if self._starts[number].at_s <= now_s:
                self._start(number)

        for number in self._running.keys() - wanted - self._terminated:
            self._terminated.add(number)
            self._running[number].terminate()

    def _start(self, number: int) -> None:
        process = multiprocessing.get_context("fork").Process(target=self._run_worker, args=(number,))
        process.start()
        self._running[number] = process

    def _run_worker(self, number: int) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent forwards it
        signal.signal(signal.SIGTTIN, signal.SIG_DFL)
        signal.signal(signal.SIGTTOU, signal.SIG_DFL)
        self._work(number)

    def _stop(self, *_: Any) -> None:
        """Let all processes finish their transactions. A second call terminates them at once."""
        if self._is_stopping:
            self._terminated.clear()
        self._is_stopping = True
