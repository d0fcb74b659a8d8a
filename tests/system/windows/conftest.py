import os
import subprocess
from collections.abc import Iterator

import pytest

from tests.support.paths import ROOT
from tests.system.windows.wine import PYTHON, Wine


@pytest.fixture(scope="package")
def wine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Wine]:
    """Windows' Python, whose own pip has installed Ottla from this checkout."""
    home = tmp_path_factory.mktemp("Año 2028")
    wine = Wine({"PATH": os.environ["PATH"], "HOME": str(home), "PYTHONPATH": f"Z:{home}/packages"})
    # Wine's services inherit the output of its first program, and end after its last one.
    first = [str(PYTHON), "-c", "import sys; print(flush=True); sys.stdin.read()"]
    pipe = subprocess.PIPE
    with subprocess.Popen(first, stdin=pipe, stdout=pipe, stderr=pipe, env=wine.variables) as process:
        assert process.stdout is not None
        process.stdout.readline()
        offline = ("--no-index", "--no-deps", "--no-build-isolation", "--no-compile")
        wine.output("-m", "pip", "install", *offline, f"--target=Z:{home}/packages", f"Z:{ROOT}")
        yield wine
