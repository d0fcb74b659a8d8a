"""The notes that `tail` prints about a search, which say whether its results are complete."""

from collections.abc import Iterator, Sequence

from ottla.overview.records.matching.search import Search
from ottla.overview.records.timeline import Timeline
from ottla.overview.text import fill


def describe_skipped_topics(internal: Sequence[str]) -> str:
    """List the internal topics that a search skips, but only count those that start with an underscore."""
    names = [name for name in internal if not name.startswith("_")]
    parts = [", ".join(names)] if names else []
    if folded := len(internal) - len(names):
        parts.append(fill("{n} whose name starts with _|{n:,} whose names start with _", {"n": folded}))
    return f"Skipped internal topics: {', and '.join(parts)}. To read one, use its exact name."


class SearchSummary:
    """Tracks how much a search has scanned, and how many matches it has found."""

    def __init__(self, search: Search) -> None:
        self._search = search
        self.matches = 0
        self._scanned = 0
        self._topics = 0
        self._older_hint = ""

    def record_start(self, timeline: Timeline) -> None:
        """Note whether the search skips older records because it starts at a given time or offset."""
        if any(unread.low for cursor in timeline.cursors.values() for unread in cursor.ranges.values()):
            option = "--offset" if self._search.since_ms is None else "--since"
            self._older_hint = f"Older matches may exist, because records before {option} were not searched."

    def record_end(self, timeline: Timeline) -> None:
        """Note how far the search got, and whether it left any records unread."""
        self._scanned = sum(cursor.total - cursor.remaining for cursor in timeline.cursors.values())
        self._topics = len(timeline.cursors)
        if timeline.remaining:
            self._older_hint = (
                "Older matches may exist, because the search stopped at the most recent ones. "
                "To see more, use --last, --since or --from-beginning."
            )

    def totals(self, *, has_gaps: bool) -> Iterator[str]:
        """Summarize how much was searched. Pass `has_gaps` if a notice has reported skipped records."""
        records = fill("{n} record|about {n:,} records", {"n": self._scanned})
        topics = fill("{n} topic|{n:,} topics", {"n": self._topics})
        matches = fill("{n} match|{n:,} matches", {"n": self.matches})
        yield f"Scanned {records} in {topics} and found {matches}."

        if has_gaps:
            yield "Some records could not be searched. See the notices above."
        if self._older_hint:
            yield self._older_hint
        elif not has_gaps:
            yield "The search reached the oldest record."

    def describe_missing_fields(self, timeline: Timeline) -> Iterator[str]:
        """Report fields that never appeared, and topics in which a condition could never have matched."""
        found_paths = {topic: timeline.found_paths[topic] for topic in sorted(timeline.fetched_topics)}
        if not found_paths:
            return

        found_anywhere = set[str]().union(*found_paths.values())
        yield from self._search.missing_path_hints(found_anywhere)
        for path in sorted({condition.path for condition in self._search.where} & found_anywhere):
            if topics := [topic for topic, found in found_paths.items() if path not in found]:
                yield f"The field {path} never occurred in the records scanned in: {', '.join(topics)}."
