"""Selects the mask for a topic. Anything that isn't explicitly allowed by a rule is hidden."""

import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Final

from ottla.client.core.spring_headers import SPRING_PREFIXES
from ottla.overview.records.masking.shown_fields import DisplayMask

ORIGIN_HEADERS: Final = frozenset(
    {"__connect.errors.topic", "__streams.errors.topic", "__dlq.errors.topic"}
    | {f"{prefix}original-topic" for prefix in SPRING_PREFIXES}
)
"""The headers that name the original topic of a dead letter."""
_QUOTING_HEADERS: Final = (
    "__*.errors*.message",
    "__*.errors.response",
    "__*.errors.source.*",
    "kafka_*exception-message",
    "x-exception-message",
    "*stacktrace",
)
TOPIC_PATTERN: Final = re.compile(r"[A-Za-z0-9._*-]+")


class DisplayMasks:
    """The allowlists for all topics.

    As soon as one allowlist is configured, every topic that doesn't have one is hidden.
    """

    def __init__(self, rules: Mapping[str, str]) -> None:
        """Parse comma-separated rules, keyed by topic patterns such as `patients.*`. Raises ValueError."""
        self._lists = {pattern: [rule.strip() for rule in text.split(",")] for pattern, text in rules.items()}
        for pattern, listed in self._lists.items():
            if not TOPIC_PATTERN.fullmatch(pattern):
                raise ValueError(f"Invalid topic pattern '{pattern}'. Use a topic name, with * as a wildcard")
            DisplayMask(listed)

    def __bool__(self) -> bool:
        return bool(self._lists)

    def of(self, *topics: str) -> DisplayMask | None:
        """Return a mask that shows only what all of these topics allow, or None if nothing is hidden."""
        if not self:
            return None
        mask = DisplayMask(*(listed for topic in topics for listed in self._lists_of(topic)))
        return None if mask.shows_all else mask

    def _lists_of(self, topic: str) -> list[list[str]]:
        """Return the allowlists that apply to a topic.

        A list that names the topic exactly takes precedence. Otherwise, the matching patterns with the
        longest literal prefix are used.
        """
        if topic in self._lists:
            return [self._lists[topic]]
        prefixes = {pattern: pattern.index("*") for pattern in self._lists if fnmatchcase(topic, pattern)}
        longest = max(prefixes.values(), default=0)
        return [self._lists[pattern] for pattern, length in prefixes.items() if length == longest] or [[]]


def can_quote_record(header: str) -> bool:
    """Return whether a dead-letter header holds free text.

    Masks hide such a header even if a rule allows it.
    """
    return any(fnmatchcase(header.lower(), pattern) for pattern in _QUOTING_HEADERS)
