"""Run the blocks of a documentation page and compare their output with the page."""

import os
import re
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.docs.page import Block
from tests.docs.screen import PageMismatch, Screen, is_printed
from tests.docs.session import Session

_END_MARKER = "end-of-block"
_SAVED_AS = "saved as "


class PageRunner:
    """Runs blocks in `directory`, a checkout, and opens as many terminals as the page needs."""

    def __init__(
        self, directory: Path, adapt: Callable[[str], str] = lambda text: text, timeout_s: float = 60
    ) -> None:
        self._directory, self._adapt, self._timeout_s = directory, adapt, timeout_s
        self._terminals: list[Terminal] = []
        self._last_output = ""

    def run_block(self, block: Block) -> None:
        """Run a block or compare it with the output.

        Raises PageMismatch if a command fails or the output differs.
        """
        text = self._adapt(block.text)
        if block.language == "sh":
            self._type(text, stays_open=block.note.startswith("stays open"))
        elif block.note.startswith(_SAVED_AS):
            (self._directory / block.note.removeprefix(_SAVED_AS)).write_text(text, encoding="utf-8")
        elif block.language == "python":
            script = self._directory / "example.py"
            script.write_text(text, encoding="utf-8")
            self._type(f".venv/bin/python {script.name}\n", stays_open=False)
        elif block.language == "console":
            self._repeat_session(text)
        elif not block.language:
            self._compare(text, block)

    def close(self) -> None:
        """Close all terminals and end their processes."""
        for terminal in reversed(self._terminals):
            terminal.close()

    def _type(self, text: str, *, stays_open: bool) -> None:
        if not self._terminals or self._terminals[-1].is_busy:
            self._terminals.append(Terminal(self._directory))
        terminal = self._terminals[-1]
        if stays_open:
            terminal.leave_running(text)
        else:
            self._last_output = terminal.run(text, self._timeout_s)

    def _repeat_session(self, text: str) -> None:
        session = Session(self._directory, self._timeout_s)
        try:
            session.repeat(text)
        finally:
            session.close()

    def _compare(self, expected: str, block: Block) -> None:
        """Wait until all expected lines are printed. Their order may differ, like that of partitions."""
        deadline = time.monotonic() + self._timeout_s
        while missing := [line for line in expected.splitlines() if not is_printed(line, self.output())]:
            if not self._terminals[-1].is_busy or time.monotonic() > deadline:
                raise PageMismatch(f"line {block.line}: {missing} is not in\n{self.output()}")
            time.sleep(0.1)

    def output(self) -> str:
        last = self._terminals[-1]
        return last.output() if last.is_busy else self._last_output


class Terminal:
    """A shell whose output is a pseudo-terminal, so that programs flush each line."""

    def __init__(self, directory: Path) -> None:
        self._screen = Screen()
        output_file = self._screen.output_file
        self._shell = subprocess.Popen(
            ["bash"],
            cwd=directory,
            env=_with_ottla_installed(directory),
            stdin=subprocess.PIPE,
            stdout=output_file,
            stderr=output_file,
            start_new_session=True,
        )
        os.close(output_file)
        self.is_busy = False

    def output(self) -> str:
        return self._screen.output()

    def run(self, text: str, timeout_s: float) -> str:
        """Run commands and return their output.

        Raises PageMismatch if the last one fails or a timeout expires.
        """
        before = len(self.output())
        self._type(f"{text}\necho {_END_MARKER} $?\n")
        deadline = time.monotonic() + timeout_s
        while not (ended := re.search(rf"{_END_MARKER} (\d+)\n", self.output()[before:])):
            if time.monotonic() > deadline or self._shell.poll() is not None:
                raise PageMismatch(f"{text}does not end:\n{self.output()[before:]}")
            time.sleep(0.05)
        printed = self.output()[before:][: ended.start()]
        if ended[1] != "0":
            raise PageMismatch(f"{text}ended with {ended[1]}:\n{printed}")
        return printed

    def leave_running(self, text: str) -> None:
        self._type(text)
        self.is_busy = True

    def close(self) -> None:
        """End the shell and its processes."""
        os.killpg(self._shell.pid, signal.SIGTERM)
        try:
            self._shell.wait(30)
        finally:
            if self._shell.stdin is not None:
                self._shell.stdin.close()

    def _type(self, text: str) -> None:
        assert self._shell.stdin is not None, "stdin is a pipe"
        self._shell.stdin.write(text.encode())
        self._shell.stdin.flush()


def _with_ottla_installed(checkout: Path) -> dict[str, str]:
    """Return the variables of an active virtual environment in which the checkout is installed."""
    commands = [str(checkout / ".venv/bin"), str(checkout / "bin"), os.environ["PATH"]]
    return {
        **os.environ,
        "PATH": os.pathsep.join(commands),
        "PYTHONPATH": str(checkout / "src"),
        "PYTEST_PLUGINS": "ottla.testing.plugin",
    }
