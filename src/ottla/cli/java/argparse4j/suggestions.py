"""Suggests similar words for an unknown one."""

from collections.abc import Iterable
from typing import Final

_SWAP, _CHANGE, _ADD, _DROP = 0, 2, 1, 4
"""Costs of the edits that turn one word into another, as in git."""
_FAR: Final = 7


def suggestions(word: str, known: Iterable[str]) -> list[str]:
    """Return the most similar of the `known` words in alphabetical order, or [] if all are too different."""
    costs = {name: 0 if name.startswith(word) else _edit_distance(word, name) for name in known}
    nearest = min(costs.values(), default=_FAR)
    return sorted(name for name, cost in costs.items() if cost == nearest < _FAR)


def _edit_distance(word: str, name: str) -> int:
    before: list[int] = []
    row = [at * _ADD for at in range(len(name) + 1)]
    for i, letter in enumerate(word):
        last, row, earlier = row, [(i + 1) * _DROP], before
        before = last
        for j, wanted in enumerate(name):
            cost = last[j] + (_CHANGE if letter != wanted else 0)
            if i and j and letter == name[j - 1] and word[i - 1] == wanted:
                cost = min(cost, earlier[j - 1] + _SWAP)
            row.append(min(cost, last[j + 1] + _DROP, row[j] + _ADD))
    return row[-1]
