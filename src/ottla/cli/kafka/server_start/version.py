"""The line that `ottla --version` prints."""

import subprocess
from pathlib import Path

from ottla import KAFKA_VERSION, __version__, compiled


def version_line() -> str:
    """Return Kafka's version and Ottla's, with the commit if Ottla runs from a checkout."""
    commit = _checked_out_commit()
    return f"{KAFKA_VERSION} (Ottla {__version__}{f', commit {commit}' if commit else ''})"


def _checked_out_commit() -> str | None:
    checkout = Path(compiled.ROOT).parent
    if not (checkout / "bin/ottla").exists():  # an installed package
        return None

    # Without --git-dir, an unpacked archive would report the commit of a repository that contains it.
    command = ["git", f"--git-dir={checkout / '.git'}", "rev-parse", "--short", "HEAD"]
    try:
        return subprocess.check_output(command, stderr=subprocess.DEVNULL, text=True).strip()
    except (OSError, subprocess.CalledProcessError):  # Git is missing, or this is not a repository
        return None
