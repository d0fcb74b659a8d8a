import os
import sys
import time
from pathlib import Path
from threading import Event, Thread

import pytest
from bench.figures import Unrepresentative
from bench.warm_up import when_warm

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="threads are read from /proc")


class Passes:
    """Counts the passes of a measurement. In the first `compiling` ones, a thread like HotSpot's is busy."""

    def __init__(self, compiling: int) -> None:
        self._compiling, self._count, self._over = compiling, 0, Event()
        self._threads: list[Thread] = []

    def measure(self) -> int:
        self._count += 1
        if self._count <= self._compiling:
            compiled = Event()
            self._threads.append(Thread(target=self._compile, args=(compiled,)))
            self._threads[-1].start()
            compiled.wait()
        return self._count

    def run(self, scale: float) -> int:
        try:
            return when_warm(self.measure, lambda: [os.getpid()], scale)
        finally:
            self._over.set()
            for thread in self._threads:
                thread.join()

    def _compile(self, compiled: Event) -> None:
        Path("/proc/thread-self/comm").write_text("C2 CompilerThre")
        while time.thread_time() < 0.05:
            pass
        compiled.set()
        self._over.wait()
        Path("/proc/thread-self/comm").write_text("ended")  # the kernel lists it for a moment after `join`


def test_a_process_that_compiles_nothing_is_measured_once() -> None:
    assert Passes(compiling=0).run(scale=1) == 1


def test_the_result_is_that_of_the_second_pass_without_compilation() -> None:
    assert Passes(compiling=2).run(scale=1) == 4


def test_a_compiler_that_never_rests_is_reported() -> None:
    with pytest.warns(Unrepresentative):
        assert Passes(compiling=1_000).run(scale=0) == 1
