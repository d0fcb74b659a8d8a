"""Reads the records that an operator has asked to resend to one reader."""

from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import CONNECT, DeadLetter, ReplayObstacle, letter_headers, origin_of
from ottla.client.core.outages import is_kafka_outage
from ottla.client.dead_letters.fetching import fetch, find_topic
from ottla.client.dead_letters.reader_entries import RESEND_WINDOW, ReaderEntries, Resend
from ottla.protocol.errors import ApiError

_WAIT_MS: Final = 500
"""A new leader's high watermark may take a moment to reach the requested range."""


async def next_records(
    cluster: Cluster, resend: Resend, entries: ReaderEntries
) -> list[RawRecord] | ReplayObstacle:
    """Return the next records without a receipt, or [] if the request is complete. Raises KafkaError."""
    position, finished = entries.progress(resend)
    try:
        topic = await find_topic(cluster, resend.partition.topic)
        if topic is None or topic.id.hex() != resend.topic_id:
            return ReplayObstacle.ORIGINAL_GONE
        while position < resend.end:
            fetched = await fetch(cluster, resend.partition, position, _WAIT_MS)
            if not fetched.log_start_offset <= position <= fetched.next_offset:
                return ReplayObstacle.ORIGINAL_GONE
            if rest := [record for record in fetched.records if record.offset not in finished]:
                end = min(resend.end, rest[0].offset + RESEND_WINDOW)
                return [record for record in rest if record.offset < end]
            position = fetched.next_offset
    except ApiError as error:
        if is_kafka_outage(error):
            raise
        return ReplayObstacle.UNREADABLE
    return []


def placeholder_letter(record: RawRecord, resend: Resend) -> DeadLetter:
    """Return an empty stand-in dead letter, so that readers can treat the record like any other replay."""
    headers = letter_headers(
        None,
        CONNECT,
        origin_of(record),
        reader=resend.reader,
        attempts=0,
        now_ms=resend.at_ms,
        timestamp_ms=record.timestamp,
    )
    return DeadLetter(record._replace(key=None, value=None, headers=tuple(headers)))
