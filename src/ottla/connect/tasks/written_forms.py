"""Tracks where a source's bytes depend on which converter its worker happens to have."""

from collections.abc import Mapping, Set

from ottla.connect.api.converter import Converter
from ottla.connect.api.records import SourceRecord
from ottla.connect.converters.plain_converter import PlainConverter, is_bytes, key_text
from ottla.connect.tasks.type_writer import drops_schemas


class WrittenForms:
    """Which of the parts `key` and `value` a task writes in which form. `PlainTopics` checks them.

    Args:
        converters: Each part's converter.
        named: The parts whose converter the connector names itself.
    """

    def __init__(self, converters: Mapping[str, Converter], named: Set[str]) -> None:
        self.plain = {part for part, converter in converters.items() if isinstance(converter, PlainConverter)}
        self.inherited = {part for part, converter in converters.items() if drops_schemas(converter)} - named
        """The parts for which the worker has chosen between `PlainConverter` and JSON without schemas."""
        self.unchosen: dict[str, set[str]] = {}
        """By topic, the inherited parts in which a record had a text key or a value of bytes."""

    def note(self, record: SourceRecord) -> None:
        """Take note of a record that has been encoded."""
        if "key" in self.inherited and key_text(record.key) is not None:
            self.unchosen.setdefault(record.topic, set()).add("key")
        if "value" in self.inherited and is_bytes(record.value):
            self.unchosen.setdefault(record.topic, set()).add("value")
