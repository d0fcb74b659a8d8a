"""Finds out which of the listed records a `read_committed` consumer doesn't receive."""

from collections import defaultdict
from contextlib import suppress
from typing import Literal

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.damage import DECODING_ERRORS
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.overview.records.decoding.decoding import DisplayRecord
from ottla.overview.records.scanning.chunks import HEADERS_MAX
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.single_record import fetch_partition
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_response import PartitionData

_States = dict[int, Literal["aborted", "open"]]


async def mark_uncommitted(cluster: Cluster, records: list[DisplayRecord]) -> list[DisplayRecord]:
    """Set `transaction` on the records that aren't committed. Raises ReadRefused, NotFound or KafkaError.

    Brokers only report aborted transactions in a `read_committed` fetch, so this fetches the records again.
    """
    offsets = defaultdict[TopicPartition, list[int]](list)
    for record in records:
        offsets[TopicPartition(record.topic, record.partition)].append(record.offset)

    leaders = {topic: await Leaders.of(cluster, topic) for topic in {name.topic for name in offsets}}
    states = {name: await _states(leaders[name.topic], name, sorted(offsets[name])) for name in offsets}
    return [
        record._replace(transaction=states[TopicPartition(record.topic, record.partition)].get(record.offset))
        for record in records
    ]


async def _states(leaders: Leaders, name: TopicPartition, offsets: list[int]) -> _States:
    states: _States = {}
    while offsets:
        data = await fetch_partition(leaders, name.partition, offsets[0], is_committed_only=True)
        if not data.error_code and offsets[0] >= data.last_stable_offset:
            return states | dict.fromkeys(offsets, "open")

        aborted, end = await run_in_thread(_find_aborted, name, data, offsets)
        states |= dict.fromkeys(aborted, "aborted")
        offsets = [offset for offset in offsets[1:] if offset >= end]  # the first may have been deleted
    return states


def _find_aborted(name: TopicPartition, data: PartitionData, offsets: list[int]) -> tuple[list[int], int]:
    """Return the `offsets` that a consumer would skip in this data, and the offset where the check ended."""
    fetched = FetchedPartition(
        name, data, offsets[0], read_committed=True, check_crcs=True, headers_max=HEADERS_MAX
    )
    missing = set(offsets)
    with suppress(*DECODING_ERRORS):  # the scan reports damaged data when it gets there
        while fetched.position <= offsets[-1] and (found := fetched.next_records()):
            missing.difference_update(record.offset for record in found)
    return [offset for offset in missing if offset < fetched.position], fetched.position
