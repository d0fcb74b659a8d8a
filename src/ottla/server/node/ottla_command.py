"""`ottla` commands in messages and help texts, in a form that the reader can paste into a shell."""

import os
import re
import shlex
import sys
from shutil import which
from typing import Final

_LAUNCHER: Final = os.path.abspath(f"{__file__}/../../../../../bin/ottla")
"""The script in a checkout and in the image. An installed package does not have it."""
_OTTLA: Final = re.compile(r"(?<![\w/-])ottla(?= [\w-])")


def ottla_command(*words: str) -> str:
    """Return the `ottla` command with these arguments, to be run in the current folder."""
    program, *rest = launcher()
    if program == _LAUNCHER:
        relative = os.path.relpath(program)
        program = min(relative if "/" in relative else f"./{relative}", program, key=len)
    return shlex.join((program, *rest, *words))


def with_runnable_commands(text: str) -> str:
    """Replace `ottla` in each command of `text` by what starts it in the current folder."""
    return _OTTLA.sub(lambda _: ottla_command(), text)


def launcher() -> tuple[str, ...]:
    """Return the words that start `ottla` in any folder: its name if it is on the PATH, else its path."""
    on_path = which("ottla")
    if not os.path.exists(_LAUNCHER):
        return ("ottla",) if on_path is not None else (sys.executable, "-m", "ottla")
    is_found = on_path is not None and os.path.samefile(on_path, _LAUNCHER)
    return ("ottla",) if is_found else (_LAUNCHER,)
