"""Reads the JSON file with the offsets below which to delete records."""

from ottla.cli.java.exceptions import Failure
from ottla.cli.shared import json_values as values
from ottla.protocol.ids import TopicPartition
from ottla.protocol.java_order import hash_order, partition_hash


def read_offsets(path: str) -> dict[TopicPartition, int]:
    """Return the offset of each partition. Raises Failure."""
    found = _offsets(values.file_text(path))
    twice = [str(name) for name in hash_order(found, partition_hash) if len(found[name]) > 1]
    if twice:
        text = f"Offset json file contains duplicate topic partitions: {','.join(twice)}"
        raise Failure(text, values.COMMAND)
    return {name: offsets[0] for name, offsets in found.items()}


def _offsets(text: str) -> dict[TopicPartition, list[int]]:
    top = values.part(dict, values.value_of(text))
    values.check_version(top)
    if "partitions" not in top:
        raise Failure("Missing partitions field", values.OPERATION)
    found: dict[TopicPartition, list[int]] = {}
    for entry in values.part(list, top["partitions"]):
        of = values.part(dict, entry)
        topic, partition = (
            values.text(values.field(of, "topic")),
            values.number(values.field(of, "partition")),
        )
        offset = values.number(values.field(of, "offset"), "Long")
        found.setdefault(TopicPartition(topic, partition), []).append(offset)
    return found
