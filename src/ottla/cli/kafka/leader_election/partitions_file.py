"""Reads the JSON file that lists the partitions for a leader election."""

from typing import Any

from ottla.cli.java.exceptions import JavaException, runtime_failure
from ottla.cli.tool_formats import json_values as values
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.ids import TopicPartition


def read_partitions(path: str) -> list[TopicPartition]:
    """Return the partitions listed in the file, raising JavaException if it is unreadable or invalid."""
    try:
        text = values.file_text(path)
    except JavaException as failure:
        raise runtime_failure(failure) from failure

    document = values.parse_json_value(text, "Replica election data is empty")
    try:
        partitions = _partitions(document)
    except JavaException as failure:
        if failure.thrown == values.MAPPING:
            raise runtime_failure(failure) from failure
        raise

    duplicates = [str(name) for name in hash_order(partitions, partition_hash) if partitions.count(name) > 1]
    if duplicates:
        text = f"Replica election data contains duplicate partitions: [{', '.join(duplicates)}]"
        raise JavaException(text, values.OPERATION)
    return partitions


def _partitions(document: Any) -> list[TopicPartition]:
    top = values.part(dict, document)
    if "partitions" not in top:
        raise JavaException('Replica election data is missing "partitions" field', values.OPERATION)
    return [
        values.topic_partition(values.part(dict, entry)) for entry in values.part(list, top["partitions"])
    ]
