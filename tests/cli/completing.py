"""Helper that requests shell completions without running a shell."""

from ottla.cli.commands.completion import completions
from ottla.cli.root import ROOT


def candidates(words: list[str]) -> list[str]:
    """Return the completions of the last word. The first word is `ottla`."""
    return [item.value for item in completions(ROOT, words[1:-1], words[-1])]
