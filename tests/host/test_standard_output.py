"""Tests for how servers write to standard output."""

import signal
import subprocess
import sys

from tests.support.nodes.start_command import environment

WRITE_A_LONG_LINE = """
import signal
from ottla.host.standard_output import unbuffered_output
signal.signal(signal.SIGTERM, lambda *_: None)
unbuffered_output().write("x" * 5_000_000)
"""


def test_a_signal_does_not_truncate_a_line_blocked_on_a_slow_pipe() -> None:
    command = [sys.executable, "-c", WRITE_A_LONG_LINE]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment()) as process:
        assert process.stdout is not None
        first = process.stdout.read(1)
        process.send_signal(signal.SIGTERM)
        assert len(first + process.stdout.read()) == 5_000_000
