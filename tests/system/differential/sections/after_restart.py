"""Requests with leader epochs after the broker was restarted."""

from ottla.protocol.wire.messages.list_offsets_request import ListOffsetsRequest, ListOffsetsTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from tests.system.differential.batches import START_MS, batch
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.offsets import ask_epoch, at
from tests.system.differential.sections.requests import append, fetch_partition, fetch_request


def epochs(recorder: Recorder) -> None:
    """Append records in another epoch to the topic `e`, which has two records of epoch 0."""
    recorder.wait_for_topic("e", 2)
    found = recorder.record(
        "metadata", "metadata", 12, MetadataRequest(topics=[MetadataRequestTopic(name="e")])
    )
    latest = found.topics[0].partitions[0].leader_epoch
    append(recorder, "e", batch("c", ms=9_000), batch("d", ms=9_001))
    for current in (-1, 0, latest, latest + 1):
        for epoch in range(-1, latest + 3):
            ask_epoch(recorder, f"{epoch} as of {current}", 4, "e", current, epoch)
    for version in (9, 12, 18):
        for current in (0, latest, latest + 1):
            request = fetch_request(
                recorder, version, {"e": [fetch_partition(2, current_leader_epoch=current)]}
            )
            recorder.record(f"fetch v{version} as of {current}", "fetch", version, request)
    for epoch in range(latest + 2):
        for offset in (0, 2, 3, 4, 9):
            partition = fetch_partition(offset, current_leader_epoch=latest, last_fetched_epoch=epoch)
            request = fetch_request(recorder, 12, {"e": [partition]})
            recorder.record(f"fetch from {offset} after epoch {epoch}", "fetch", 12, request)
    for timestamp in (-1, -2, -3, START_MS, START_MS + 9_001):
        for current in (-1, 0, latest, latest + 1):
            topics = [ListOffsetsTopic(name="e", partitions=[at(timestamp, epoch=current)])]
            request_offsets = ListOffsetsRequest(replica_id=-1, topics=topics)
            recorder.record(f"offsets at {timestamp} as of {current}", "list_offsets", 9, request_offsets)
