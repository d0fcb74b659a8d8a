"""Detects Windows, which can run applications but not nodes or Connect workers."""

import sys
from typing import Final

IS_WINDOWS: Final = sys.platform == "win32"
END_OF_INPUT: Final = "Ctrl+Z with Enter" if IS_WINDOWS else "Ctrl+D"


class NeedsUnix(RuntimeError):
    """Raised by a component that doesn't run on Windows. The one-sentence message suggests a remedy."""


def require_unix(part: str) -> None:
    """Raise NeedsUnix on Windows. `part` is the subject of the message, such as "The test broker"."""
    if IS_WINDOWS:
        raise NeedsUnix(f"{part} does not run on Windows, so run it in Docker or in WSL 2.")
