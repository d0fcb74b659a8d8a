"""Finds a misspelt name in a mask or an exclusion, which would publish the data that it should hide.

A name that doesn't exist isn't enough to stop a source, because it may be planned or have been dropped. It is
only a typo if correcting one character would hide something that is being published.
"""

import re
from collections.abc import Callable, Collection, Iterator
from os.path import commonprefix
from typing import Final

from ottla.connect.api.errors import ConnectError

_SYNTAX: Final = r"\\[pP]\{\w+\}|\\.|\[[^\]]*\]|\{[^}]*\}|\(\?<\w+>|\(\?[a-zA-Z-]+|\(\?<?[!=].*"
"""The parts of a regular expression whose letters aren't names, and everything after a lookaround."""
_TOKENS: Final = re.compile(_SYNTAX + r"|(?P<word>\w{3,})")
"""Shorter words are ignored, because most of them are one edit apart."""


def check_spelling(
    pattern: str,
    *,
    existing: Collection[str],
    published: Collection[str],
    matches: Callable[[str, str], bool],
) -> None:
    """Raise ConnectError if a pattern has a word that hides nothing, and is one typo from a published name.

    Args:
        existing: The qualified names of all columns, tables or schemas.
        published: The names that no setting hides.
        matches: Returns whether a pattern matches a name.
    """
    hidden = [name for name in existing if matches(pattern, name)]
    for token in _TOKENS.finditer(pattern):
        word = token["word"]
        before, after = pattern[: token.start()], pattern[token.end() :]
        if word is None or not all(matches(f"{before}~~{after}", name) for name in hidden):
            continue  # without this word, the pattern would hide less

        for name in published:
            for meant in _words_in(name):
                if _is_typo(word, meant) and matches(before + meant + after, name):
                    raise ConnectError(
                        f"The name {word} in {pattern} hides nothing, so {name} would be published. Did you "
                        f"mean {meant}? Otherwise remove it, or, if it is planned, write it as "
                        f"[{word[0]}]{word[1:]} in a regular expression."
                    )


def _words_in(name: str) -> Iterator[str]:
    """Yield each part of a qualified name, and each run of the words that its underscores separate."""
    for part in re.findall(r"\w+", name):
        words = part.split("_")
        for start in range(len(words)):
            yield from ("_".join(words[start:end]) for end in range(len(words), start, -1))


def _is_typo(typed: str, meant: str) -> bool:
    """Return whether two names differ only in case, or by one missing, extra, wrong or swapped letter.

    Digits don't count, because `visits_2027` or `address2` is usually just the next in a series.
    """
    if typed.lower() == meant.lower():
        return typed != meant

    stems = [re.sub(r"_?\d+", "", name.lower()).strip("_") for name in (typed, meant)]
    shorter, longer = sorted((stem[len(commonprefix(stems)) :] for stem in stems), key=len)  # noqa: RUF071
    if len(shorter) < len(longer):
        return shorter == longer[1:]
    return shorter != longer and (shorter[1:] == longer[1:] or shorter == longer[1::-1] + longer[2:])
