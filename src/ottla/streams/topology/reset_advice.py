"""Shared wording for the errors and warnings that recommend the `reset` command."""

from typing import Final

RESET_WARNING: Final = "A reset loses any state whose input records have expired."
RESET_OR_UNDO: Final = f"Stop all processes and run `reset`, or undo the change. {RESET_WARNING}"
