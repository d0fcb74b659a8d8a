"""Compiles the wide build of `ottla.compiled` with mypyc: `python -m tools.compile_wide FOLDER`.

mypyc writes one C file for each module. We then run the C compiler ourselves, because setuptools would give
every file the same flags.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from ottla.compiled import (
    C_FLAGS,
    MODULES,
    ROOT,
    WIDE_C_FLAGS,
    WIDE_MODULES,
    WIDE_SOURCES,
    source_of,
    wide_build_name,
)
from tools.compile import MYPY_FLAGS, run_compiler
from tools.progress import progress

_GROUP = "ottla_wide"
_TO_C = """
import json, sys, mypyc.build
extensions = mypyc.build.mypycify(sys.argv[2:], group_name=sys.argv[1], multi_file=True)
fields = [(each.name, each.sources, each.include_dirs, each.extra_compile_args) for each in extensions]
with open("extensions.json", "w") as file:
    json.dump(fields, file)
"""
_JOBS_MAX = 4
_MODULES_PER_UNIT = 10
"""Larger units need more memory, and smaller ones spend more time on mypyc's headers."""


class _Extension(NamedTuple):
    """A shared library. The first has all the code. Each of the others is a shim for one module."""

    name: str
    sources: list[str]
    include_dirs: list[str]
    flags: list[str]


def compile_wide_into(folder: Path) -> None:
    """Build the wide build in `folder`, unless it already exists. Raises CalledProcessError."""
    if (folder / wide_build_name(str(folder))).exists():
        return

    folder.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=folder) as scratch, progress("Compiling the wide build"):
        shutil.copytree(f"{ROOT}/ottla", f"{scratch}/ottla", ignore=shutil.ignore_patterns("__pycache__"))
        library, *shims = _translate(scratch)
        _compile(library, shims, scratch)

        # Hash the copy, because the originals may have changed in the meantime.
        target = folder / wide_build_name(scratch, scratch)
        if not target.exists():
            Path(scratch, "result").rename(target)  # atomic, so that nothing can load a partial build
        Path(scratch, WIDE_SOURCES).replace(folder / WIDE_SOURCES)


def _translate(scratch: str) -> list[_Extension]:
    """Translate the modules to C, and list every source that mypyc has read in `WIDE_SOURCES`."""
    paths = [source_of(module, ".") for module in WIDE_MODULES]
    # mypyc compiles a branch that mypy considers unreachable as an error, even if it can be reached.
    flags = [*MYPY_FLAGS, "--warn-unreachable", "--timing-stats=read.txt"]
    run_compiler([sys.executable, "-c", _TO_C, _GROUP, *flags, *paths], scratch)

    modules = [line.split()[0] for line in Path(scratch, "read.txt").read_text().splitlines()]
    assert set(modules) >= set(WIDE_MODULES), "mypy's statistics have a line for each module that it has read"
    stems = [module.replace(".", "/") for module in modules if module.partition(".")[0] == "ottla"]
    sources = [f"{stem}/__init__.py" if Path(scratch, stem).is_dir() else f"{stem}.py" for stem in stems]
    Path(scratch, WIDE_SOURCES).write_text("".join(f"{source}\n" for source in sources))

    return [_Extension(*fields) for fields in json.loads(Path(scratch, "extensions.json").read_text())]


def _compile(library: _Extension, shims: list[_Extension], scratch: str) -> None:
    """Compile and link the C files into the directory `result`."""
    jobs = min(os.cpu_count() or 1, _JOBS_MAX)
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC"))
    linker = shlex.split(sysconfig.get_config_var("LDSHARED"))
    includes = [f"-I{path}" for path in (".", sysconfig.get_path("include"), *library.include_dirs)]

    def compile_unit(name: str, sources: list[str], flags: str) -> str:
        Path(scratch, f"{name}.c").write_text("".join(f'#include "{source}"\n' for source in sources))
        options = ["-c", "-fPIC", *includes, *library.flags, *flags.split()]  # later flags override mypyc's
        run_compiler([*compiler, *options, f"{name}.c", "-o", f"{name}.o"], scratch)
        return f"{name}.o"

    def link(extension: _Extension, objects: list[str]) -> None:
        name = extension.name.replace(".", "/") + sysconfig.get_config_var("EXT_SUFFIX")
        path = Path(scratch, "result", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        run_compiler([*linker, *objects, "-o", str(path)], scratch)

    def build_shim(shim: _Extension) -> None:
        link(shim, [compile_unit(shim.name, shim.sources, "-O0 -g0")])

    with ThreadPoolExecutor(jobs) as pool:
        objects = [pool.submit(compile_unit, *unit) for unit in _units(library.sources)]
        list(pool.map(build_shim, shims))
        link(library, [compiled.result() for compiled in objects])


def _units(sources: list[str]) -> Iterator[tuple[str, list[str], str]]:
    """Group the library's C files into translation units. Yield the name, files and flags of each.

    The standard modules share a unit with mypyc's runtime, as they do in the standard build, so that the
    compiler can inline the same calls.
    """
    modules = [module for module in WIDE_MODULES if module not in MODULES]
    request_path = [f"build/__native_{module.replace('.', '___')}.c" for module in modules]
    assert set(request_path) <= set(sources), "mypyc names each file after its module"

    yield "records", [source for source in sources if source not in request_path], C_FLAGS
    for start in range(0, len(request_path), _MODULES_PER_UNIT):
        yield f"requests-{start}", request_path[start : start + _MODULES_PER_UNIT], WIDE_C_FLAGS


if __name__ == "__main__":
    try:
        compile_wide_into(Path(sys.argv[1]).resolve())
    except subprocess.CalledProcessError as failure:
        sys.exit(failure.output)
