"""Compiles the standard build of `ottla.compiled` with mypyc: `python -m tools.compile FOLDER [CACHE]`.

If the CACHE directory already contains a build for these sources and this Python, that build is copied
instead. Compiling requires a C compiler, the Python headers and the `compile` dependency group.
"""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from ottla.compiled import C_FLAGS, MODULES, ROOT, build_name, source_of

MYPY_FLAGS = ["--config-file=", "--follow-imports=silent", "--no-site-packages", "--ignore-missing-imports"]
"""Makes the build independent of which packages are installed."""


def compile_into(folder: Path, cache: Path | None = None) -> None:
    """Build the compiled modules in `folder`, unless they already exist. Raises CalledProcessError."""
    if (folder / build_name()).exists():
        return
    if cache and any((cache / build_name()).glob(f"*{sysconfig.get_config_var('EXT_SUFFIX')}")):
        shutil.copytree(cache / build_name(), folder / build_name())
        return

    folder.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=folder) as scratch:
        shutil.copytree(f"{ROOT}/ottla", f"{scratch}/ottla", ignore=shutil.ignore_patterns("__pycache__"))
        target = folder / build_name(scratch)  # the sources may have changed since the check above
        arguments = [*MYPY_FLAGS, *(source_of(module, ".") for module in MODULES)]
        extensions = f"mypyc.build.mypycify({arguments}, group_name={target.name!r})"
        script = f"import mypyc.build, setuptools; setuptools.setup(packages=[], ext_modules={extensions})"
        run_compiler(
            [sys.executable, "-c", script, "build_ext", "--build-lib=result"], scratch, CFLAGS=C_FLAGS
        )

        with suppress(OSError):  # another process finished first
            Path(scratch, "result").rename(target)  # atomic, so that nothing can load a partial build


def run_compiler(command: list[str], directory: str, **variables: str) -> None:
    """Run mypyc or the C compiler. Raises CalledProcessError if it fails, or if mypyc prints a warning.

    mypyc only warns when it changes what the code means, for example by turning a generator into a list.
    """
    output = subprocess.run(
        command,
        cwd=directory,
        env=os.environ | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
        check=True,
    ).stdout
    if warnings := re.findall(r"^ottla/.*\.py:\d+: warning: .*", output, re.MULTILINE):
        raise subprocess.CalledProcessError(1, command, "\n".join(warnings))


if __name__ == "__main__":
    try:
        compile_into(*(Path(path).resolve() for path in sys.argv[1:]))
    except subprocess.CalledProcessError as failure:
        sys.exit("\n".join(failure.output.splitlines()[-10:]))
