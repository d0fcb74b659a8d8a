"""Tracks where a source's bytes depend on which converter its worker happens to have."""

from collections.abc import Mapping, Set

from ottla.connect.api.converter import Converter
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.plain_converter import PlainConverter


class WrittenForms:
    """Which of the parts `key` and `value` a task writes in which form. `PlainTopics` checks them.

    Args:
        converters: Each part's converter.
        named: The parts whose converter the connector names itself.
    """

    def __init__(self, converters: Mapping[str, Converter], named: Set[str]) -> None:
        self.plain = {part for part, converter in converters.items() if isinstance(converter, PlainConverter)}
        self.schemaless = self.plain | {
            part
            for part, converter in converters.items()
            if isinstance(converter, JsonConverter) and not converter.schemas_enable
        }
        self.inherited = self.schemaless - named
        """The parts for which the worker has chosen between those two converters."""
        self.unchosen: set[tuple[str, str]] = set()
        """The topics and inherited parts in which a record had a text key or a binary value."""
        self.checked_topics: set[str] = set()
        """The topics that have passed the check since their last new entry in `unchosen`."""

    def note(self, topic: str, part: str) -> None:
        """Take note of a text key or a binary value."""
        if part in self.inherited and (topic, part) not in self.unchosen:
            self.unchosen.add((topic, part))
            self.checked_topics.discard(topic)
