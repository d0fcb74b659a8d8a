"""Resolves a list of topic names and patterns, such as `admissions,lab-*`."""

from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import list_topics
from ottla.overview.records.cursor import ReadRefused
from ottla.overview.records.masking import TOPIC_PATTERN
from ottla.overview.text import Text
from ottla.overview.topic_names import holds_program_state


class ResolvedTopics(NamedTuple):
    """The topics to read."""

    names: list[str]
    notices: list[Text]
    """One notice for each pattern that selects nothing."""
    skipped: Text | None
    """A sentence that names the internal topics that the patterns skipped."""


def parse_topic_patterns(text: str) -> list[str]:
    """Split a comma-separated list. Raises ReadRefused."""
    patterns = [pattern.strip() for pattern in text.split(",")]
    if not all(map(TOPIC_PATTERN.fullmatch, patterns)):
        raise ReadRefused(
            Text("Invalid topic list. Separate names with commas and use * as a wildcard, as in bills,lab-*.")
        )
    return patterns


async def resolve_topics(cluster: Cluster, patterns: Sequence[str]) -> ResolvedTopics:
    """Expand the patterns. Brokers list only the topics that the user may describe. Raises KafkaError."""
    names = {pattern for pattern in patterns if "*" not in pattern}
    wildcards = [pattern for pattern in patterns if "*" in pattern]
    existing = [topic.name for topic in await cluster.call(list_topics())] if wildcards else []
    internal = set[str]()
    notices = []
    for pattern in wildcards:
        matching = {name for name in existing if fnmatchcase(name, pattern)}
        internal.update(filter(holds_program_state, matching))
        names |= matching - internal
        if not matching:
            notices.append(Text("No topic matches {pattern}.", pattern=pattern))
    skipped = ", ".join(sorted(internal - names))
    hint = Text("Skipped internal topics: {topics}. To read one, use its exact name.", topics=skipped)
    return ResolvedTopics(sorted(names), notices, hint if skipped else None)
