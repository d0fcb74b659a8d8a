"""Reads the JSON file with partitions for an election."""

from typing import Any

from ottla.cli.java.exceptions import JavaException, runtime_failure
from ottla.cli.shared import json_values as values
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.ids import TopicPartition


def read_partitions(path: str) -> list[TopicPartition]:
    """Return the partitions in the file. Raises JavaException."""
    try:
        text = values.file_text(path)
    except JavaException as failure:
        raise runtime_failure(failure) from failure
    try:
        whole = values.first_value(text)
    except ValueError:
        raise JavaException("Replica election data is empty", values.OPERATION) from None
    try:
        found = _partitions(whole)
    except JavaException as failure:
        if failure.thrown == values.MAPPING:
            raise runtime_failure(failure) from failure
        raise
    twice = [str(name) for name in hash_order(found, partition_hash) if found.count(name) > 1]
    if twice:
        text = f"Replica election data contains duplicate partitions: [{', '.join(twice)}]"
        raise JavaException(text, values.OPERATION)
    return found


def _partitions(whole: Any) -> list[TopicPartition]:
    top = values.part(dict, whole)
    if "partitions" not in top:
        raise JavaException('Replica election data is missing "partitions" field', values.OPERATION)
    return [
        values.topic_partition(values.part(dict, entry)) for entry in values.part(list, top["partitions"])
    ]
