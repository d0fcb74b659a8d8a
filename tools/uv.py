"""Runs `uv pip` with pip's settings, such as a mirror: `python -m tools.uv COMMAND ARGUMENTS`.

uv doesn't read pip.conf or the PIP_* environment variables, so we translate them. uv's own variables take
precedence over pip's settings.
"""

import os
import subprocess
import sys
from ast import literal_eval
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

_SECTIONS = ("global", "install", ":env:")
"""The pip configuration sections that apply to `pip install`. Later sections override earlier ones."""
_VARIABLES = {
    "index-url": "UV_DEFAULT_INDEX",
    "extra-index-url": "UV_INDEX",
    "trusted-host": "UV_INSECURE_HOST",
    "client-cert": "SSL_CLIENT_CERT",
    "proxy": "ALL_PROXY",
}
"""The uv environment variable for each pip setting. Passing these as arguments would expose any password in a
URL to every user on the machine."""
_LIKE_PIP = {"UV_SYSTEM_CERTS": "true", "UV_INDEX_STRATEGY": "unsafe-best-match"}
"""Makes uv behave like pip: trust the system's certificates, and search all indexes for a pinned version."""


def run_pip_command(command: str, arguments: Sequence[str], venv: Path) -> int:
    """Run `uv pip COMMAND` in a virtual environment that contains uv and pip, and return the exit code."""
    options = _options(_read_pip_settings(venv))
    if not _has_writable_cache(venv):
        options.append("--no-cache")
    if command == "install" and not sys.stderr.isatty():
        arguments = [*arguments, "--quiet"]  # keep the package list out of logs

    return subprocess.call(
        [venv / "bin/uv", "pip", command, f"--python={venv}/bin/python", *options, *arguments],
        env=variables(venv),
    )


def variables(venv: Path) -> dict[str, str]:
    """Return the environment variables for running uv with the virtual environment's pip settings."""
    settings = _read_pip_settings(venv)
    from_pip = {name: " ".join(settings[key].split()) for key, name in _VARIABLES.items() if key in settings}
    return _LIKE_PIP | from_pip | dict(os.environ)


def _has_writable_cache(venv: Path) -> bool:
    """Return whether uv's cache is writable. Unlike pip, uv fails without a writable home directory."""
    printed = subprocess.run(
        [venv / "bin/uv", "cache", "dir", "--color=never"], capture_output=True, check=False
    )
    directory = Path(os.fsdecode(printed.stdout.strip()))

    with suppress(OSError):
        directory.mkdir(parents=True, exist_ok=True)
    return os.access(directory, os.W_OK)


@cache
def _read_pip_settings(venv: Path) -> dict[str, str]:
    listing = subprocess.check_output([venv / "bin/python", "-m", "pip", "config", "list"], text=True)
    entries = [line.split("=", 1) for line in listing.splitlines()]
    return {
        name.removeprefix(f"{section}."): literal_eval(value)
        for section in _SECTIONS
        for name, value in entries
        if name.startswith(f"{section}.")
    }


def _options(settings: dict[str, str]) -> list[str]:
    options = [f"--{key}={settings[key]}" for key in ("cert", "only-binary", "no-binary") if key in settings]
    if settings.get("no-index", "").lower() in ("1", "true", "yes", "on"):
        options.append("--no-index")

    locations = map(os.path.expanduser, settings.get("find-links", "").split())
    # pip ignores a missing directory, but uv would fail.
    return options + [f"--find-links={path}" for path in locations if "://" in path or Path(path).exists()]


if __name__ == "__main__":
    sys.exit(run_pip_command(sys.argv[1], sys.argv[2:], Path(sys.prefix)))
