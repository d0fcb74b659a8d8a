import os
import sys
import time
from pathlib import Path
from threading import Event, Thread

import pytest
from bench.warm_up import when_warm

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="threads are read from /proc")


class Passes:
    """Counts the passes of a measurement. In the first `compiling` ones, a thread like HotSpot's is busy."""

    def __init__(self, compiling: int) -> None:
        self._compiling, self._count, self.over = compiling, 0, Event()

    def measure(self) -> int:
        self._count += 1
        if self._count <= self._compiling:
            compiled = Event()
            Thread(target=self._compile, args=(compiled,)).start()
            compiled.wait()
        return self._count

    def run(self, scale: float) -> int:
        try:
            return when_warm(self.measure, lambda: [os.getpid()], scale)
        finally:
            self.over.set()

    def _compile(self, compiled: Event) -> None:
        Path("/proc/thread-self/comm").write_text("C2 CompilerThre")
        while time.thread_time() < 0.05:
            pass
        compiled.set()
        self.over.wait()


def test_a_process_that_compiles_nothing_is_measured_once() -> None:
    assert Passes(compiling=0).run(scale=1) == 1


def test_the_result_is_that_of_the_first_pass_without_compilation() -> None:
    assert Passes(compiling=2).run(scale=1) == 3


def test_a_compiler_that_never_rests_does_not_hold_up_the_benchmark() -> None:
    assert Passes(compiling=1_000).run(scale=0) == 1
