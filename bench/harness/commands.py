"""Measures one run of an Ottla command."""

import os
import subprocess
import sys
import time

from tests.support.paths import sources


def command_environment() -> dict[str, str]:
    return os.environ | {"PYTHONPATH": sources(), "OTTLA_BACKUP_KEY": "the key of the benchmark"}


def run_command(*arguments: str) -> tuple[float, float]:
    """Run an Ottla command, and return its duration in seconds and its peak memory in MB."""
    # A child inherits its parent's peak memory, so measure from a small intermediate process.
    measure = "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:])"
    measure += "; print(resource.getrusage(-1)[2])"

    began = time.perf_counter()
    output = subprocess.check_output(
        [sys.executable, "-c", measure, sys.executable, "-m", "ottla", *arguments], env=command_environment()
    )
    return time.perf_counter() - began, int(output.split()[-1]) * 1024 / 1e6
