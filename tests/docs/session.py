"""Replay a `console` block: a terminal session with its input and output.

Text after a prompt, `$ ` or `>`, is input, and `^C` is the key. All other lines are expected output.
"""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from tests.docs.screen import PageMismatch, Screen, is_printed

_SHELL = "$ "
_PROMPT = re.compile(r"\$ |>|(?=\^C$)")
_INTERRUPT = "\x03"
# `^C` only interrupts processes with a controlling terminal: the first one that the session leader opens.
_OPEN_CONTROLLING_TERMINAL = 'exec sh <"$(tty)"'
# Tests in the background inherit ignored signals. A shell can't reset them, so a Python program does it.
_WITH_DEFAULT_SIGNALS = """
import os, signal, sys
for number in signal.SIGINT, signal.SIGHUP:
    signal.signal(number, signal.SIG_DFL)
os.execvp(sys.argv[1], sys.argv[1:])
"""


class Session:
    """An interactive shell at a pseudo-terminal."""

    def __init__(self, directory: Path, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._screen, self._input_at = Screen(), 0
        terminal = self._screen.output_file
        self._shell = subprocess.Popen(
            [sys.executable, "-c", _WITH_DEFAULT_SIGNALS, "sh", "-c", _OPEN_CONTROLLING_TERMINAL],
            cwd=directory,
            env={**os.environ, "PS1": _SHELL, "TERM": "dumb"},
            stdin=terminal,
            stdout=terminal,
            stderr=terminal,
            start_new_session=True,
        )
        os.close(terminal)

    def repeat(self, text: str) -> None:
        """Type all input of the block and wait for its output. Raises PageMismatch if the output differs."""
        for line in filter(None, text.splitlines()):
            if prompt := _PROMPT.match(line):
                self._wait_for_prompt(prompt[0])
                typed = line[prompt.end() :]
                self._press(_INTERRUPT if typed == "^C" else f"{typed}\n")
            else:
                self._wait(line, partial(is_printed, line))
        self._wait_for_prompt(_SHELL)

    def close(self) -> None:
        """End the shell with SIGHUP, as a terminal does when its window is closed."""
        os.killpg(self._shell.pid, signal.SIGHUP)
        self._shell.wait(30)

    def _press(self, keys: str) -> None:
        self._input_at = len(self._screen.output())
        self._screen.press(keys)

    def _wait_for_prompt(self, prompt: str) -> None:
        self._wait(prompt, lambda seen: seen.endswith(prompt))

    def _wait(self, expected: str, is_complete: Callable[[str], bool]) -> None:
        """Wait for output since the last input.

        Raises PageMismatch on a timeout or if the shell prompts first.
        """
        deadline = time.monotonic() + self._timeout_s
        while not is_complete(seen := self._screen.output()[self._input_at :]):
            if seen.endswith(_SHELL) or time.monotonic() > deadline or self._shell.poll() is not None:
                raise PageMismatch(f"{expected!r} is not in\n{seen}")
            time.sleep(0.05)
