"""Compiles `record_scan.py` with mypyc: `python -m tools.compile FOLDER`.

Needs a C compiler, Python's header files and the packages of requirements/compile.lock.
"""

import os
import shutil
import subprocess
import sys
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from tempfile import TemporaryDirectory

from ottla.protocol.records.compiled import SOURCE, compiled_name

_C_FLAGS = "-g0 -fno-semantic-interposition --param=max-inline-insns-auto=300 --param=inline-unit-growth=300"
"""The compiler must be allowed to inline the functions of the module into its loop."""


def compile_into(folder: Path) -> None:
    """Put the compiled module into `folder`, unless it is there. Raises CalledProcessError."""
    name = compiled_name()
    target = folder / f"{name}{EXTENSION_SUFFIXES[0]}"
    if target.exists():
        return
    folder.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=folder) as scratch:
        shutil.copy(SOURCE, f"{scratch}/{name}.py")
        subprocess.run(
            [sys.executable, "-m", "mypyc", "--config-file=", f"{name}.py"],
            cwd=scratch,
            env=os.environ | {"MYPYPATH": str(Path(SOURCE).parents[3]), "CFLAGS": _C_FLAGS},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=True,
        )
        Path(scratch, target.name).replace(target)  # atomic, so that no node loads half a file


if __name__ == "__main__":
    try:
        compile_into(Path(sys.argv[1]).resolve())
    except subprocess.CalledProcessError as failure:
        sys.exit("\n".join(failure.output.splitlines()[-10:]))
