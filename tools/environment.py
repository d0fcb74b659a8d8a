"""Prepares a checkout for the Makefile: creates the virtual environment, installs packages and compiles.

It needs only Python's standard library. Several commands may run it at the same time.
"""

import argparse
import fcntl
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

from ottla.compiled import build_name
from tools.lock import LOCK_FILE, requirements
from tools.progress import progress

_VENV = Path(".venv")
_BUILD = Path("build")
_COMPILED = _BUILD / "compiled"
_INCLUDED_SETS = {
    "hospital": ["run"],
    "test": ["run"],
    "integration": ["test", "hospital", "site", "lint", "release"],
}
_DEBIAN_PACKAGE = f"python3.{sys.version_info.minor}"


def install(name: str, venv: Path = _VENV) -> None:
    """Install a set of requirements/sets.toml, unless it is installed. Exits if that fails."""
    for included in _INCLUDED_SETS.get(name, ()):
        install(included, venv)
    stamp = venv / name

    def is_installed() -> bool:
        return _has_this_python(venv) and stamp.exists() and stamp.read_bytes() == LOCK_FILE.read_bytes()

    if is_installed():
        return
    with _locked("install", "Waiting for another command that installs packages"):
        if not is_installed():
            _create(venv)
            _run_pip(name, venv)
            shutil.copyfile(LOCK_FILE, stamp)


def _has_this_python(venv: Path) -> bool:
    is_same_version = (venv / f"bin/python3.{sys.version_info.minor}").exists()
    return is_same_version and (venv / "bin/python").resolve() == Path(sys.executable).resolve()


def _create(venv: Path) -> None:
    """Create the environment if it is missing, belongs to another Python, or has no pip yet."""
    if _has_this_python(venv) and (venv / "bin/pip").exists():
        return
    if not (find_spec("venv") and find_spec("ensurepip")):
        sys.exit(
            "This Python can't create virtual environments.\n"
            f"On Debian or Ubuntu: sudo apt install {_DEBIAN_PACKAGE}-venv"
        )
    options = [] if _has_this_python(venv) else ["--clear"]
    with progress(f"Creating {venv}"):
        if subprocess.call([sys.executable, "-m", "venv", *options, venv.resolve()]):
            sys.exit(f"{venv} could not be created.")


def _run_pip(name: str, venv: Path) -> None:
    packages = requirements(name)
    total = len(re.findall(r"^\w", packages, re.MULTILINE))
    requirements_file = venv / f"{name}.txt"
    requirements_file.write_text(packages)
    output: list[str] = []

    def count_installed() -> int:
        return len(list(venv.glob("lib/*/site-packages/*.dist-info")))

    def fraction() -> float:
        """Each package takes two steps: the download and the installation."""
        downloaded = sum(line.startswith("Collecting") for line in output)
        unneeded = sum(line.startswith(("Requirement already", "Ignoring")) for line in output)
        return (2 * unneeded + downloaded + count_installed() - installed_before) / max(1, 2 * total)

    installed_before = count_installed()
    options = ["--no-deps", "--no-compile", "--disable-pip-version-check"]
    command = [f"{venv}/bin/python", "-m", "pip", "install", *options, "-r", str(requirements_file)]
    with (
        progress(f"Installing the packages of `{name}`", fraction),
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as pip,
    ):
        output.extend(pip.stdout or ())
    if pip.returncode:
        sys.exit(
            f"{''.join(output[-15:])}pip could not install `{name}`. Fix the cause above, and try again."
        )
    print(f"Installed the packages of `{name}` into {venv}.", flush=True)


def _should_compile() -> bool:
    """Return whether the compiled modules are missing and can be built. Says why, if they can't."""
    if (_COMPILED / build_name()).exists():
        return False
    compiler = (os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc").split()[0]
    if not (shutil.which(compiler) and Path(sysconfig.get_path("include"), "Python.h").exists()):
        print(
            "Without a C compiler and Python's headers, records are processed more slowly."
            f" On Debian or Ubuntu: sudo apt install gcc {_DEBIAN_PACKAGE}-dev"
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
    with _locked("compile", label):
        if not _should_compile():
            return
        install("compile")
        with progress(label):
            command = [f"{_VENV}/bin/python", "-m", "tools.compile", str(_COMPILED)]
            compiler = subprocess.run(command, capture_output=True, text=True, check=False)
        if compiler.returncode > 0:  # after a signal, the next command tries again
            _COMPILED.mkdir(exist_ok=True)
            _failure_log().write_text(compiler.stderr)
            print(f"Compiling has failed, so records are processed more slowly:\n{compiler.stderr}")


def _compile_in_background() -> None:
    """Start a process that compiles with a low priority. It ends by itself, also if the node stops first."""
    _BUILD.mkdir(exist_ok=True)
    with (_BUILD / "compile.log").open("a") as log:
        command = ["nice", sys.executable, "-m", "tools.environment", "compile", "--compile=now"]
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)


@contextmanager
def _locked(name: str, waiting_label: str) -> Iterator[None]:
    _BUILD.mkdir(exist_ok=True)
    with (_BUILD / f"{name}.lock").open("w") as file:
        with progress(waiting_label):
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("set", help="the name of a set in requirements/sets.toml, such as run")
    parser.add_argument("--into", type=Path, default=_VENV, help="the virtual environment")
    parser.add_argument("--compile", choices=["now", "background"], help="also build the compiled modules")
    options = parser.parse_args()
    should_compile = options.compile and _should_compile()
    if should_compile and options.compile == "now" and options.set != "compile":
        install("compile")
        _compile_in_background()  # on another core than the installation
    install(options.set, options.into)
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
