"""`ottla delete-records`: delete the records below given offsets (kafka-delete-records.sh)."""

import sys

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException, ToolExit, execution_failure, message_of, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.tool_formats import json_values as values
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        about = "This tool helps to delete records of the given partitions down to the specified offset."
        usage.maybe_print_help_or_version(options, arguments, about)
        usage.require(options, "bootstrap-server", "offset-json-file")
        return _delete(options)
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1


def _delete(options: Options) -> int:
    from ottla.cli.clients.cluster_connection import with_admin

    config = options.text("command-config")
    path = options.text("offset-json-file")
    assert path is not None, "required above"
    properties = {} if config is None else read_properties(config)

    async def run_action(cluster: Cluster) -> int:
        await _report(cluster, _read_offsets(path))
        return 0

    return with_admin(options.text("bootstrap-server") or "", properties, run_action)


async def _report(cluster: Cluster, offsets: dict[TopicPartition, int]) -> None:
    from ottla.cli.tool_formats.partition_errors import log_partition_errors
    from ottla.client.administering.offsets import delete_before

    sys.stdout.write("Executing records delete operation\n")
    deleted, missing = await delete_before(cluster, offsets)
    log_partition_errors("DeleteRecords", cluster.settings.client_id, deleted)

    sys.stdout.write("Records delete operation completed:\n")
    for name in hash_order(offsets, partition_hash):
        result = deleted.get(name)
        if result is not None and result.error is ErrorCode.NONE:
            sys.stdout.write(f"partition: {name}\tlow_watermark: {result.low_watermark}\n")
            continue
        error = missing[name] if result is None else ApiError(result.error)
        reason = message_of(execution_failure(error))
        sys.stdout.write(f"partition: {name}\terror: {reason}\n")


def _read_offsets(path: str) -> dict[TopicPartition, int]:
    """Read each partition's offset from the JSON file, raising JavaException if it is invalid."""
    by_partition = _offsets(values.file_text(path))
    duplicates = [
        str(name) for name in hash_order(by_partition, partition_hash) if len(by_partition[name]) > 1
    ]
    if duplicates:
        text = f"Offset json file contains duplicate topic partitions: {','.join(duplicates)}"
        raise JavaException(text, values.COMMAND)
    return {name: offsets[0] for name, offsets in by_partition.items()}


def _offsets(text: str) -> dict[TopicPartition, list[int]]:
    document = values.part(dict, values.parse_json_value(text))
    values.check_version(document)
    if "partitions" not in document:
        raise JavaException("Missing partitions field", values.OPERATION)

    by_partition: dict[TopicPartition, list[int]] = {}
    for entry in values.part(list, document["partitions"]):
        fields = values.part(dict, entry)
        topic = values.text(values.field(fields, "topic"))
        partition = values.number(values.field(fields, "partition"))
        offset = values.number(values.field(fields, "offset"), "Long")
        by_partition.setdefault(TopicPartition(topic, partition), []).append(offset)
    return by_partition
