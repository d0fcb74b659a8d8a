"""A substitute for `systemctl`, which runs the `ExecStart` of the units in deploy/systemd/.

Usage: python -m tests.docs.systemctl ROOT VERB [--now] UNIT. ROOT is a folder that takes the place of `/`.
"""

import os
import re
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from tests.support.paths import ROOT
from tests.support.waiting import wait_until


def below(root: Path, text: str) -> str:
    """Move the system's folders in a text to `root`."""
    return re.sub(r"(?<=[ =,\"])(/(?:etc|opt|var)/|/(?=\s))", rf"{root}\1", text)


def start(root: Path, unit: str) -> None:
    name, at, instance = unit.partition("@")
    text = below(root, (ROOT / f"deploy/systemd/{name}{at}.service").read_text().replace("%i", instance))
    keys = dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))
    if "EnvironmentFile" in keys:
        for variable, value in re.findall(r"(\w+)=(.*)", Path(keys["EnvironmentFile"]).read_text()):
            keys["ExecStart"] = keys["ExecStart"].replace(f"${variable}", value)
    with (root / f"{unit}.log").open("ab") as log:
        command, folder = keys["ExecStart"].split(), keys["WorkingDirectory"]
        process = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    (root / f"{unit}.pid").write_text(str(process.pid))


def stop(root: Path, unit: str, how: signal.Signals = signal.SIGTERM) -> None:
    file = root / f"{unit}.pid"
    if file.exists():
        pid = int(file.read_text())
        with suppress(ProcessLookupError):
            os.kill(pid, how)
        wait_until(lambda: _has_ended(pid), f"the end of {unit}", timeout_s=90)
        file.unlink()


def _has_ended(pid: int) -> bool:
    with suppress(OSError):
        return ") Z " in Path(f"/proc/{pid}/stat").read_text()
    return True


if __name__ == "__main__":
    if sys.argv[2] in ("disable", "stop", "restart"):
        stop(Path(sys.argv[1]), sys.argv[-1])
    if sys.argv[2] in ("enable", "start", "restart"):
        start(Path(sys.argv[1]), sys.argv[-1])
