"""Tests that JVM warm-up is checked on the pass whose results are reported."""

import os
import subprocess
import sys
import warnings
from collections.abc import Iterator

import pytest

from bench.harness.figures import Unrepresentative
from bench.harness.warm_up import compiling_s, when_warm

pytestmark = [pytest.mark.integration, pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")]
_IDLE_COMPILER = "open('/proc/self/comm', 'wb', 0).write(b'C2 Compiler'); print(flush=True); input()"


@pytest.fixture
def jvm() -> Iterator[int]:
    """Yield the id of an idle process whose thread has the name of a JIT compiler."""
    command = [sys.executable, "-c", _IDLE_COMPILER]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield process.pid
        process.kill()


@pytest.mark.parametrize(("behind_in", "flaws"), [(1, []), (2, ["it fell behind"])])
def test_only_problems_in_the_reported_pass_cause_warnings(
    jvm: int, behind_in: int, flaws: list[str]
) -> None:
    passes = iter((1, 2))

    def measure() -> int:
        if (number := next(passes)) == behind_in:
            warnings.warn("it fell behind", Unrepresentative, stacklevel=1)
        return number

    with warnings.catch_warnings(record=True, action="always") as warned:
        assert when_warm(measure, lambda: [jvm], scale=1) == 2
    assert [str(warning.message) for warning in warned] == flaws


def test_only_compiler_threads_count_towards_compile_time(jvm: int) -> None:
    assert compiling_s(jvm) > 0
    assert compiling_s(os.getpid()) == 0
