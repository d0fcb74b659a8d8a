"""Runs `tools.environment` with a tested version of Python: `python3 -m tools.bootstrap ARGUMENTS`.

The newest Python may not work, because packages can take months to publish wheels for a new release. This
module and its imports must run on Python 3.9, which ships with macOS.
"""

from __future__ import annotations

import os
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from tools import uv
from tools.lock import locked
from tools.progress import progress

TESTED = "3.13 3.14 3.12 3.11"
"""The tested versions in order of preference, starting with the Docker image's. The Makefile parses this
line."""
VENV_IS_MISSING = (
    "This Python can't create virtual environments.\n"
    f"On Debian or Ubuntu: sudo apt install python3.{sys.version_info.minor}-venv"
)
_VERSIONS = TESTED.split()
_VENV_PYTHON = ".venv/bin/python"
_DOWNLOADS = Path("build/python")
_LOG = Path("build/python.log")

_IS_SET_UP = """
import os, sys, sysconfig
if os.path.exists(sysconfig.get_path("purelib") + "/ottla.pth"):
    print(sys.executable)
"""
_IS_TESTED = f"""
import ensurepip, os, ssl, sys
build = (sys.implementation.name, sys.abiflags, sys.version_info.releaselevel)
if build == ("cpython", "", "final") and "%d.%d" % sys.version_info[:2] in {_VERSIONS}:
    print(os.path.realpath(sys._base_executable))
"""
"""Prints the interpreter's path if it is a tested Python. This rules out Debian's Python without python3-venv
(no `ensurepip`), and free-threaded builds, which need different wheels."""


def _probe(python: str | Path, program: str) -> str:
    """Return the path that a program prints, or an empty string if this Python is missing or fails."""
    try:
        result = subprocess.run([python, "-I", "-c", program], capture_output=True, check=False)
    except OSError:
        return ""
    return os.fsdecode(result.stdout.strip()) if result.returncode == 0 else ""


def _find_tested() -> str:
    """Return the path of a tested Python, or an empty string.

    All of PATH is searched, so an active virtual environment can't hide another Python.
    """
    names = ["python3", *(f"python{version}" for version in _VERSIONS), "python"]
    installed = [Path(directory, name) for name in names for directory in os.get_exec_path()]
    for python in (*installed, *_DOWNLOADS.glob("cpython-*/bin/python3")):
        if path := _probe(python, _IS_TESTED):
            return path
    return ""


def _download() -> None:
    """Download the Docker image's Python version with uv. Failures are written to the log file."""
    print(f"No tested Python was found, so uv downloads Python {_VERSIONS[0]} into {_DOWNLOADS}.", flush=True)
    with _LOG.open("w") as log, TemporaryDirectory(dir="build") as venv, progress("Downloading Python"):

        def succeeds(*command: str, env: dict[str, str] | None = None) -> bool:
            return subprocess.call(command, stdout=log, stderr=log, env=env) == 0

        pip = [f"{venv}/bin/python", "-m", "pip", "install", "--no-user", "--constraint=constraints.txt"]
        if succeeds(sys.executable, "-m", "venv", venv) and succeeds(*pip, "uv"):
            options = [f"--install-dir={_DOWNLOADS.resolve()}", "--no-bin", "--no-cache"]
            succeeds(
                f"{venv}/bin/uv", "python", "install", *options, _VERSIONS[0], env=uv.variables(Path(venv))
            )


def _choose() -> str:
    """Return the Python from a working `.venv`, or else any tested Python. Exit if there is none."""
    if _probe(_VENV_PYTHON, _IS_SET_UP) or _probe(_VENV_PYTHON, _IS_TESTED):
        return os.path.realpath(_VENV_PYTHON)
    if python := _find_tested():
        return python

    if not find_spec("ensurepip"):
        sys.exit(VENV_IS_MISSING)
    with locked("python", "Waiting for another command that downloads Python"):
        if not _find_tested():
            _download()

    return _find_tested() or sys.exit(
        f"Python {_VERSIONS[0]} could not be downloaded. The reason is in {_LOG}.\n"
        f"Install Python {min(_VERSIONS)} to {max(_VERSIONS)}, from your package manager or python.org.\n"
        f"Then run make again. If that Python is not on the PATH, add PYTHON=/path/to/python{_VERSIONS[0]}"
    )


if __name__ == "__main__":
    try:
        chosen = _choose()
        os.execv(chosen, [chosen, "-m", "tools.environment", *sys.argv[1:]])
    except KeyboardInterrupt:
        sys.exit(130)
    except OSError as error:
        sys.exit(f"The set-up has failed: {error}")
