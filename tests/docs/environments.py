"""Virtual environments that contain only Ottla and one of its extras."""

import sys
import sysconfig
import tomllib
import venv
from collections.abc import Iterable
from importlib.metadata import distribution
from pathlib import Path

from packaging.requirements import Requirement

from tests.docs.test_installation import run
from tests.support.paths import ROOT

_PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]


def install(directory: Path, package: Path, extra: str, python: str = sys.executable) -> None:
    """Create `.venv` in the directory, and let pip install the package with the extra, and pytest."""
    requirement = f"{package}[{extra}]" if extra else package
    run(f"'{python}' -m venv .venv && .venv/bin/pip install '{requirement}' pytest", directory)


def link(directory: Path, extra: str) -> None:
    """Create the same environment in a moment, from links to the source and to the packages of this one."""
    home = directory / ".venv"
    venv.create(home, symlinks=True)
    packages = Path(sysconfig.get_path("purelib", "venv", {"base": str(home)}))
    for name in _needed([f"ottla[{extra}]", "pytest"]) - {"ottla"}:
        found = distribution(name)
        for top in {file.parts[0] for file in found.files or ()} - {"..", "__pycache__"}:
            if not (packages / top).exists():
                (packages / top).symlink_to(str(found.locate_file(top)))
    (packages / "ottla").symlink_to(ROOT / "src/ottla")
    metadata = packages / "ottla-0.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Name: ottla\nVersion: 0\n")
    plugin = _PROJECT["entry-points"]["pytest11"]["ottla"]
    (metadata / "entry_points.txt").write_text(f"[pytest11]\nottla = {plugin}\n")
    (home / "bin/ottla").write_text(f"#!/bin/sh\nexec '{home}/bin/python' -m ottla \"$@\"\n")
    (home / "bin/ottla").chmod(0o755)


def _needed(requirements: Iterable[str], extra: str = "") -> set[str]:
    """Return the names of the packages that an installer would install for these requirements."""
    names = set()
    for requirement in map(Requirement, requirements):
        if requirement.marker is None or requirement.marker.evaluate({"extra": extra}):
            names.add(requirement.name)
            for wanted in requirement.extras or {""}:
                names |= _needed(_requirements(requirement.name, wanted), wanted)
    return names


def _requirements(name: str, extra: str) -> list[str]:
    if name == "ottla":
        return [*_PROJECT["dependencies"], *(_PROJECT["optional-dependencies"][extra] if extra else ())]
    return distribution(name).requires or []
