"""Decides whether each configuration key is applied, ignored with a warning, or rejected."""

import logging
import re
from collections.abc import Collection, Iterable, Mapping
from enum import Enum, auto
from fnmatch import fnmatchcase
from os.path import commonprefix
from typing import Final

from ottla.config.config_exception import ConfigException

COMMENTS: Final = ("_", "#", "//")
"""Prefixes that mark a key as a comment in JSON, so that `#topics` isn't treated as a typo for `topics`."""
_log = logging.getLogger("ottla.config")


class Accepted(Enum):
    """What happens to a key that isn't rejected."""

    APPLIED = auto()
    IGNORED = auto()


KeyRules = dict[str, Accepted | str]
"""Maps a key, a pattern such as `show.*`, or a key and lower-case value such as `proxy=false` to its rule.

A string rule rejects the key, and gives the reason.
"""


def applied(keys: Iterable[str]) -> KeyRules:
    return dict.fromkeys(keys, Accepted.APPLIED)


def ignored(keys: Iterable[str]) -> KeyRules:
    return dict.fromkeys(keys, Accepted.IGNORED)


def refused(reason: str, *keys: str) -> dict[str, str]:
    return dict.fromkeys(keys, reason)


def renamed(current_names: Mapping[str, str]) -> dict[str, str]:
    """Return rules that reject each former name of a setting."""
    return {former: f"Use {current} instead." for former, current in current_names.items()}


def prefixed(rules: Mapping[str, Accepted | str], *prefixes: str) -> KeyRules:
    return {prefix + key: rule for prefix in prefixes for key, rule in rules.items()}


def check_keys(owner: str, properties: Mapping[str, str], rules: KeyRules) -> None:
    """Raise ConfigException if any keys are rejected, and otherwise warn about ignored keys.

    Each message starts with `owner`.
    """
    refusals, ignored_keys = classify_keys(owner, properties, rules)
    if refusals:
        raise ConfigException(" ".join(refusals.values()))
    warn_of_ignored(owner, ignored_keys)


def classify_keys(
    owner: str, properties: Mapping[str, str], rules: KeyRules
) -> tuple[dict[str, str], list[str]]:
    """Return an error message for each rejected key, and a list of the ignored keys."""
    matched = {key: rule_for(key, text, rules) for key, text in properties.items()}
    refusals = {
        key: f"{owner} does not apply the key {key}. {rule}"
        for key, rule in matched.items()
        if isinstance(rule, str)
    }
    return refusals, [key for key, rule in matched.items() if rule is Accepted.IGNORED]


def warn_of_ignored(owner: str, keys: Collection[str]) -> None:
    if keys:
        _log.warning("%s ignores these settings: %s", owner, sorted(keys))


def rule_for(key: str, text: str, rules: KeyRules) -> Accepted | str:
    """Return the rule for a key and its value.

    A key that looks like a typo for an applied key is rejected, unless a rule names that exact key. A key
    that a rule would reject is ignored instead if its value is empty, because an empty value turns the
    feature off.
    """
    rule = rules.get(f"{key}={text.strip().lower()}") or rules.get(key) or _rule_of_pattern(key, rules)
    if key not in rules and not key.startswith(COMMENTS):
        for known, known_rule in rules.items():
            meant = known.replace("*", key.split(".", known.count("."))[-1])  # the typo may be in the prefix
            if known_rule is Accepted.APPLIED and meant != key and _is_typo(key, meant):
                return f"Did you mean {meant}?"
    return Accepted.IGNORED if rule is None or (isinstance(rule, str) and not text.strip()) else rule


def _rule_of_pattern(key: str, rules: KeyRules) -> Accepted | str | None:
    """Return the rule for the matching pattern with the longest prefix before its first `*`."""
    patterns = [
        glob
        for glob in rules
        if "*" in glob and key.startswith(glob.partition("*")[0]) and fnmatchcase(key.lower(), glob.lower())
    ]
    return rules[max(patterns, key=lambda pattern: (pattern.index("*"), len(pattern)))] if patterns else None


def _is_typo(key: str, known: str) -> bool:
    """Return whether two keys are at most one edit or transposition apart, ignoring case and separators.

    Allowing two edits would be too lenient, since real keys can differ by as little as `min` and `max`.
    """
    names = [re.sub(r"[._-]", "", name.lower()) for name in (key, known)]
    start = len(commonprefix(names))  # noqa: RUF071  # these are not paths
    typed, meant = (name[start:] for name in names)
    return typed[1:] in (meant, meant[1:]) or typed in (meant[1:], meant[1::-1] + meant[2:])
