"""The source code of the earlier releases, extracted from the repository's history."""

import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tests.support.paths import ROOT


class Release(NamedTuple):
    """An earlier release, and the commit that it was built from."""

    version: str
    commit: str

    def sources(self) -> Path:
        """Return the release's `src` directory. The first call extracts it into `build/`."""
        sources = ROOT / "build/releases" / self.commit / "src"
        if sources.exists():
            return sources

        sources.parent.mkdir(parents=True, exist_ok=True)
        archive = subprocess.check_output(["git", "archive", self.commit, "src"], cwd=ROOT)
        with tempfile.TemporaryDirectory(dir=sources.parent) as partial:
            subprocess.run(["tar", "-x", "-C", partial], input=archive, check=True)
            with suppress(OSError):  # another test was faster
                Path(partial, "src").rename(sources)
        return sources


RELEASES = (
    Release("0.1.0", "9c3967bd97f9a61efff0a932432d67064d0413e5"),
    Release("0.2.0", "bf7c7543e61a31898d059ca8bd882c24740b62d8"),
)
"""The releases whose data the current code must open, oldest first."""
FIRST_RELEASE = RELEASES[0]
LAST_RELEASE = RELEASES[-1]


def missing_release() -> str | None:
    """Return why a release can't be extracted, or None."""
    for version, commit in RELEASES:
        if not _is_in_history(commit):
            return (
                f"Ottla {version} is not in the Git history. In a shallow clone, run `git fetch --unshallow`"
            )
    return None


def _is_in_history(commit: str) -> bool:
    with suppress(FileNotFoundError):  # Git is not installed
        return (
            subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT, capture_output=True).returncode == 0
        )
    return False
