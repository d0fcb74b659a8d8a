"""Resolves a list of topic names and patterns, such as `admissions,lab-*`."""

from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import list_topics
from ottla.overview.records.masking.masking import TOPIC_PATTERN
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.overview.topic_names import is_internal_state_topic

ALL_EXCLUDED: Final = Text("All selected topics are excluded, so there is nothing to search.")
_PATTERN_MAX: Final = 249
"""The maximum length of a topic name. Compiling a much longer pattern would block the event loop."""


class ResolvedTopics(NamedTuple):
    """The topics that a list of names and patterns resolved to."""

    names: list[str]
    notices: list[Text]
    """A notice for each pattern that didn't match any topic."""
    internal: list[str]
    """The internal topics that the patterns skipped."""
    excluded: list[str]
    """The topics that were selected but then excluded, limited to those that the user can describe."""
    is_all_excluded: bool = False

    @property
    def internal_hint(self) -> Text:
        return Text(
            "Skipped internal topics: {topics}. To read one, use its exact name.",
            topics=", ".join(self.internal),
        )

    @property
    def excluded_hint(self) -> Text:
        return Text("Excluded topics: {topics}.", topics=", ".join(self.excluded))


def parse_topic_patterns(text: str) -> list[str]:
    """Split and validate a comma-separated list of names and patterns. Raises ReadRefused."""
    patterns = [pattern.strip() for pattern in text.split(",")]
    if not all(len(pattern) <= _PATTERN_MAX and TOPIC_PATTERN.fullmatch(pattern) for pattern in patterns):
        raise ReadRefused(
            Text("Invalid topic list. Separate names with commas and use * as a wildcard, as in bills,lab-*.")
        )
    return patterns


async def resolve_topics(
    cluster: Cluster, patterns: Sequence[str], exclusions: Sequence[str] = ()
) -> ResolvedTopics:
    """Expand the patterns, and remove every topic that an exclusion matches. Raises KafkaError.

    Patterns only match topics that the user is allowed to describe, because brokers don't list the others.
    """
    names = {pattern for pattern in patterns if "*" not in pattern}
    wildcards = [pattern for pattern in patterns if "*" in pattern]
    existing = (
        {topic.name for topic in await cluster.call(list_topics())} if wildcards or exclusions else set()
    )

    internal = set[str]()
    notices = []
    for pattern in wildcards:
        matching = {name for name in existing if fnmatchcase(name, pattern)}
        internal.update(filter(is_internal_state_topic, matching))
        names |= matching - internal
        if not matching:
            notices.append(Text("No topic matches {pattern}.", pattern=pattern))

    excluded = names.intersection(exclusions)
    for pattern in exclusions:
        if "*" in pattern:
            excluded.update(name for name in names if fnmatchcase(name, pattern))

    return ResolvedTopics(
        names=sorted(names - excluded),
        notices=notices,
        internal=sorted(internal - names),
        excluded=sorted(excluded & existing),
        is_all_excluded=bool(names) and names == excluded,
    )
