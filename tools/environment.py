"""Prepares a checkout for the Makefile: creates the virtual environment, installs packages and compiles.

This uses only the standard library, and is safe to run from several commands at once.
"""

import argparse
import os
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path

from ottla.compiled import build_name
from tools import uv
from tools.bootstrap import TESTED, VENV_IS_MISSING
from tools.lock import locked
from tools.progress import progress

_VENV = Path(".venv")
_BUILD = Path("build")
_COMPILED = _BUILD / "compiled"
_PROJECT = Path("pyproject.toml")
_CONSTRAINTS = Path("constraints.txt")
_OWN_CONSTRAINTS = {"frameworks": Path("requirements/frameworks.txt")}
_PRODUCTS = ["server", "streams", "connect"]
_EXTRAS = {
    "run": _PRODUCTS,
    "hospital": [*_PRODUCTS, "mqtt", "postgres"],
    "test": ["all", "rocksdb"],
    "integration": ["all", "rocksdb"],
    "frameworks": [*_PRODUCTS, "parquet", "postgres"],
}
"""The extras that each dependency group needs. Ottla itself runs from src/ instead of being installed."""
_SOURCES = ("src", "examples/hospital")
_VERSION = f"3.{sys.version_info.minor}"


def install(group: str, venv: Path = _VENV, extras: Sequence[str] = ()) -> None:
    """Install a dependency group from pyproject.toml, unless it's already installed. Exits on failure.

    Args:
        extras: Ottla extras to install in addition to those that the group always needs.
    """
    constraints = _OWN_CONSTRAINTS.get(group, _CONSTRAINTS)
    stamp = venv / "-".join([group, *extras])
    declared = _PROJECT.read_bytes() + constraints.read_bytes()

    def is_installed() -> bool:
        is_current = _has_this_python(venv) and _path_file(venv).exists()
        return is_current and stamp.exists() and stamp.read_bytes() == declared

    if is_installed():
        return

    with locked("install", "Waiting for another command that installs packages"):
        if is_installed():
            return

        _create(venv)
        print(f"Installing the packages of `{group}` into {venv}", flush=True)
        arguments = [f"--requirements={_PROJECT}", f"--constraints={constraints}", f"--group={group}"]
        arguments += [f"--extra={extra}" for extra in (*_EXTRAS.get(group, ()), *extras)]
        if uv.run_pip_command("install", arguments, venv):
            sys.exit(f"uv could not install `{group}`. Fix the cause above, and try again.")

        _add_sources(venv)
        stamp.write_bytes(declared)


def _path_file(venv: Path) -> Path:
    return Path(sysconfig.get_path("purelib", "venv", {"base": str(venv)}), "ottla.pth")


def _add_sources(venv: Path) -> None:
    """Make Ottla and the hospital example importable. Relative paths survive moving the checkout."""
    file = _path_file(venv)
    file.write_text("".join(f"{os.path.relpath(source, file.parent)}\n" for source in _SOURCES))


def _has_this_python(venv: Path) -> bool:
    is_same_version = (venv / f"bin/python{_VERSION}").exists()
    return is_same_version and (venv / "bin/python").resolve() == Path(sys.executable).resolve()


def _create(venv: Path) -> None:
    """Create the environment with pip and uv if it's missing, incomplete or for another Python."""
    if _has_this_python(venv) and (venv / "bin/uv").exists():
        return
    if not (find_spec("venv") and (pip := _bundled_pip())):
        sys.exit(VENV_IS_MISSING)
    if _VERSION not in TESTED.split():
        print(f"Python {_VERSION} is untested. If a package fails, run make without PYTHON.", flush=True)

    clear = [] if _has_this_python(venv) else ["--clear"]
    if clear and _is_foreign(venv):
        sys.exit(f"{venv} is your own environment, for another Python. Rename it, and try again.")

    # `venv` would install the same pip, but would spend seconds compiling it to bytecode.
    options = ["--quiet", "--no-compile", "--disable-pip-version-check", f"--constraint={_CONSTRAINTS}"]
    with progress(f"Creating {venv}"):
        for command in (
            [sys.executable, "-m", "venv", "--without-pip", *clear, str(venv.resolve())],
            [f"{venv}/bin/python", f"{pip}/pip", "install", "--no-user", *options, str(pip), "uv"],
        ):
            if subprocess.call(command):
                sys.exit(f"{venv} could not be created. Fix the cause above, and try again.")


def _is_foreign(venv: Path) -> bool:
    """Return whether clearing the environment could delete files that `make` didn't install."""
    if venv.is_symlink():
        return any(venv.glob("*"))
    return any(venv.glob("lib/*/site-packages/*.dist-info")) and not (venv / "bin/uv").exists()


def _bundled_pip() -> Path | None:
    """Return the pip wheel bundled with this Python. Linux distributions keep it in WHEEL_PKG_DIR."""
    directories = [
        sysconfig.get_config_var("WHEEL_PKG_DIR"),
        f"{sysconfig.get_path('stdlib')}/ensurepip/_bundled",
    ]
    return next((wheel for path in directories if path for wheel in Path(path).glob("pip-*.whl")), None)


def _should_compile() -> bool:
    """Return whether the compiled modules are missing and can be built. If they can't, print why."""
    if (_COMPILED / build_name()).exists():
        return False

    compiler = (os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc").split()[0]
    if not (shutil.which(compiler) and Path(sysconfig.get_path("include"), "Python.h").exists()):
        print(
            "Without a C compiler and Python's headers, records are processed more slowly."
            f" On Debian or Ubuntu: sudo apt install gcc python{_VERSION}-dev"
        )
        return False

    if _failure_log().exists():
        print(f"Compiling has failed, so Ottla is slower. To retry, read and remove {_failure_log()}")
        return False
    return True


def _failure_log() -> Path:
    return _COMPILED / f"{build_name()}.failed"


def _compile() -> None:
    label = "Compiling the modules that touch every record, once"
    with locked("compile", label):
        if not _should_compile():
            return

        install("compile")
        with progress(label):
            command = [f"{_VENV}/bin/python", "-m", "tools.compile", str(_COMPILED)]
            compiler = subprocess.run(command, capture_output=True, errors="replace", check=False)
        if compiler.returncode > 0:  # if a signal killed the compiler, let the next command retry
            _COMPILED.mkdir(exist_ok=True)
            _failure_log().write_text(compiler.stderr)
            print(f"Compiling has failed, so records are processed more slowly:\n{compiler.stderr}")


def _compile_in_background() -> None:
    """Start a low-priority compiler process, which runs to completion even if the node stops first."""
    _BUILD.mkdir(exist_ok=True)
    with (_BUILD / "compile.log").open("a") as log:
        command = ["nice", sys.executable, "-m", "tools.environment", "compile", "--compile=now"]
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("group", help="a dependency group of pyproject.toml, such as run")
    parser.add_argument("--extra", action="append", default=[], help="also install this extra of Ottla")
    parser.add_argument("--into", type=Path, default=_VENV, help="the virtual environment")
    parser.add_argument("--compile", choices=["now", "background"], help="also build the compiled modules")
    options = parser.parse_args()

    should_compile = options.compile and _should_compile()
    install(options.group, options.into, options.extra)
    if should_compile and options.compile == "now":
        _compile()
    elif should_compile:
        _compile_in_background()
        print("This start runs interpreted. Faster modules are being compiled for the next start.")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
    except OSError as error:
        sys.exit(f"The set-up has failed: {error}")
