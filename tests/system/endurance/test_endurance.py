"""Tests that run `make endurance` for six minutes, and tests for its leak detection rule."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import ROOT
from tests.system.endurance.usage import Usage, is_flat, own_usage


@pytest.mark.slow
def test_no_process_leaks_while_clients_topics_and_connectors_come_and_go(tmp_path: Path) -> None:
    """The clients need a process of their own, because the heap of earlier tests varies by megabytes."""
    command = [sys.executable, "-m", "tests.system.endurance", "--seconds=360", "--round=2"]
    subprocess.run(command, cwd=ROOT, env=os.environ | {"TMPDIR": str(tmp_path)}, check=True)


@pytest.mark.slow
@pytest.mark.parametrize("leaks", [False, True])
def test_only_unfreed_memory_counts_as_a_leak_even_if_the_heap_cannot_shrink(*, leaks: bool) -> None:
    samples, kept = [], []
    for number in range(1, 5):
        blocks = [bytearray(b"x") * 100_000 for _ in range(100 * number)]
        kept.append(blocks if leaks else blocks[-1:])  # the last block is at the end of the heap
        del blocks
        samples.append(own_usage())
    assert is_flat(samples) is not leaks


def test_early_growth_and_isolated_peaks_are_not_reported_as_leaks() -> None:
    samples = [Usage(min(number, 360), min(number, 360)) for number in range(720)]
    samples[700] = Usage(1_000, 1_000)
    assert is_flat(samples)


@pytest.mark.parametrize("leak", [Usage(0.006, 0), Usage(0, 0.03)])
def test_a_one_hour_run_detects_a_leak_of_6_kb_per_round_or_one_file_per_30_rounds(leak: Usage) -> None:
    assert not is_flat([Usage(number * leak.memory_mb, number * leak.open_files) for number in range(720)])
