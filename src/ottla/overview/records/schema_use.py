"""Detects whether a topic's producers use a schema registry."""

from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.overview.records.decoding.decoding import Decoder, DisplayRecord
from ottla.overview.records.decoding.registered import NO_REGISTRY, Schemas
from ottla.overview.records.reading import read_step
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import Selection, open_cursor

_RECORDS_MAX: Final = 100
"""How far to look back for a record that is not a tombstone."""


async def parts_with_schema(cluster: Cluster, topic: str) -> set[str]:
    """Return which of `key` and `value` have a schema id in the topic's newest records.

    Raises KafkaError or ReadRefused.
    """
    leaders = await Leaders.of(cluster, topic)
    cursor, _ = await open_cursor(leaders, Selection(is_backwards=True, is_committed_only=False))
    records: list[DisplayRecord] = []
    while cursor.remaining and len(records) < _RECORDS_MAX and not any(record.value for record in records):
        records += (await read_step(leaders, cursor, Decoder(Schemas(None)), limit=_RECORDS_MAX)).records

    newest = {
        "key": next((record.key for record in records if record.key), None),
        "value": next((record.value for record in records if record.value), None),
    }
    return {part for part, content in newest.items() if content and content.problem is NO_REGISTRY}
