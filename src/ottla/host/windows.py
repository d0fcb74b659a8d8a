"""Says whether this is Windows, where applications run, but nodes and Connect workers don't."""

import sys
from typing import Final

IS_WINDOWS: Final = sys.platform == "win32"
END_OF_INPUT: Final = "Ctrl+Z with Enter" if IS_WINDOWS else "Ctrl+D"


class NeedsUnix(RuntimeError):
    """A part of Ottla does not run on Windows. The message is one sentence, with the remedy."""


def require_unix(part: str) -> None:
    """Raise NeedsUnix on Windows. `part` begins the sentence, such as "The test broker"."""
    if IS_WINDOWS:
        raise NeedsUnix(f"{part} does not run on Windows, so run it in Docker or in WSL 2.")
