"""Tracks the registered schemas for a topic's keys and values."""

from collections.abc import Iterator, Sequence
from typing import Any

from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, move_ids_from_headers
from ottla.client.serdes.serde import Serde, UsesSchemas, all_schema_serdes, schema_serde
from ottla.protocol.records.records import Header


class TopicSchemas:
    """A topic's serdes that need a schema registry. Most topics have none."""

    def __init__(self, topic: str, key: Serde[Any], value: Serde[Any]) -> None:
        self.subjects = [
            (f"{topic}-{part}", serde)
            for part, outer in (("key", key), ("value", value))
            for serde in all_schema_serdes(outer)
        ]
        """The (subject, serde) pairs to register."""
        self.are_registered = False
        """Whether all serdes have registered their schemas, so that records can be written."""
        pairs = ((KEY_HEADER, schema_serde(key)), (VALUE_HEADER, schema_serde(value)))
        self._by_header = {header: serde for header, serde in pairs if serde is not None}
        self.id_headers = tuple(self._by_header)
        """The names of the headers that may carry the key's and the value's schema ids."""
        self.writes_id_headers = any(serde.id_in_header for serde in self._by_header.values())

    def are_loaded_for(self, record: RawRecord) -> bool:
        """Return whether the record can be decoded without a request to the registry."""
        return not any(serde.needs_look_up(data) for serde, data in self._parts(record))

    async def load_for(self, record: RawRecord) -> None:
        """Load a record's schemas. Raises RegistryError, or ValueError if the record is invalid."""
        for serde, data in self._parts(record):
            await serde.look_up(data)

    def move_ids_to_headers(
        self, value: bytes | None, key: bytes | None, headers: Sequence[Header]
    ) -> tuple[bytes | None, bytes | None, Sequence[Header]]:
        """Move schema ids into headers, for serdes with `id_in_header`.

        Any schema ids that are already in `headers` belong to another record, so they are dropped.
        """
        parts = {KEY_HEADER: key, VALUE_HEADER: value}
        kept = [header for header in headers if header[0] not in self._by_header]
        for name, serde in self._by_header.items():
            if (data := parts[name]) is not None and (size := serde.header_size(data)):
                kept.append((name, data[:size]))
                parts[name] = data[size:]
        return parts[VALUE_HEADER], parts[KEY_HEADER], kept

    def _parts(self, record: RawRecord) -> Iterator[tuple[UsesSchemas, bytes]]:
        whole = move_ids_from_headers(record, self.id_headers) if record.headers else record
        for header, data in ((KEY_HEADER, whole.key), (VALUE_HEADER, whole.value)):
            if header in self._by_header and data is not None:
                yield self._by_header[header], data
