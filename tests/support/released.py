"""The source code of the last release, extracted from the repository's history."""

import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

from tests.support.paths import ROOT

VERSION = "0.1.0"
COMMIT = "9c3967bd97f9a61efff0a932432d67064d0413e5"


def missing_release() -> str | None:
    """Return why the release can't be extracted, or None."""
    with suppress(FileNotFoundError):  # Git is not installed
        if subprocess.run(["git", "cat-file", "-e", COMMIT], cwd=ROOT, capture_output=True).returncode == 0:
            return None
    return f"Ottla {VERSION} is not in the Git history. In a shallow clone, run `git fetch --unshallow`"


def released_sources() -> Path:
    """Return the release's `src` directory. The first call extracts it into `build/`."""
    sources = ROOT / "build/releases" / COMMIT / "src"
    if sources.exists():
        return sources

    sources.parent.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["git", "archive", COMMIT, "src"], cwd=ROOT)
    with tempfile.TemporaryDirectory(dir=sources.parent) as partial:
        subprocess.run(["tar", "-x", "-C", partial], input=archive, check=True)
        with suppress(OSError):  # another test was faster
            Path(partial, "src").rename(sources)
    return sources
