"""Tests that routine operations don't pause a node for longer or use more memory as its logs grow."""

import sys
from collections.abc import Callable, Iterator
from contextlib import closing

import pytest

from bench.aging.scenario import OPERATIONS, SIZES_MB, measure_all
from bench.harness.contenders import Contender
from bench.harness.figures import LOOP_PAUSE, PEAK_MEMORY, WRITE_WAIT, Figures

pytestmark = [
    pytest.mark.slow,
    pytest.mark.alone,
    pytest.mark.skipif(sys.platform != "linux", reason="the measurements need /proc"),
]
each_operation = pytest.mark.parametrize("title", [operation.title for operation in OPERATIONS])

_PAUSE_MS_MAX = 100
_PAUSE_NOISE_MS = 50
_ROLL_PAUSE_MS_MAX = 200
"""A roll writes the segment's indexes in one step."""
_MEMORY_GROWTH_MB_MAX = 12
"""The larger active segments need 3 MB more for their indexes. The rest allows for the allocator's noise."""

Measured = Callable[[str], tuple[Figures, Figures]]


@pytest.fixture(scope="module")
def measured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Measured]:
    """A function that runs the scenario up to an operation, and returns its figures at both sizes."""
    contender = Contender(tmp_path_factory.mktemp("aged"), scale=1)
    small, large = (measure_all(contender, size_mb) for size_mb in SIZES_MB)
    results: dict[str, tuple[Figures, Figures]] = {}

    def figures_of(title: str) -> tuple[Figures, Figures]:
        while title not in results:
            pair = next(zip(small, large, strict=False), None)
            assert pair is not None, "all earlier operations have succeeded"
            (done, of_small), (_, of_large) = pair
            results[done] = of_small, of_large
        return results[title]

    with pytest.MonkeyPatch.context() as patch, closing(small), closing(large):
        # Make glibc return large buffers at once. Otherwise, a restore's peak varies with thread timing.
        patch.setenv("MALLOC_MMAP_THRESHOLD_", str(1024**2))
        yield figures_of


@each_operation
def test_pauses_are_short_and_do_not_grow_with_the_logs(measured: Measured, title: str) -> None:
    small_ms, large_ms = (figures[LOOP_PAUSE] for figures in measured(title))

    if title == "segment roll":
        assert max(small_ms, large_ms) < _ROLL_PAUSE_MS_MAX
    else:
        assert max(small_ms, large_ms) < _PAUSE_MS_MAX
        assert large_ms - small_ms < _PAUSE_NOISE_MS


@each_operation
def test_memory_does_not_grow_with_the_logs(measured: Measured, title: str) -> None:
    small_mb, large_mb = (figures[PEAK_MEMORY] for figures in measured(title))

    assert large_mb - small_mb < _MEMORY_GROWTH_MB_MAX


def test_truncation_after_an_election_delays_writes_by_less_than_a_second(measured: Measured) -> None:
    assert max(figures[WRITE_WAIT] for figures in measured("preferred election")) < 1000
