"""`ottla log-dirs`: show each broker's log directories and log sizes (kafka-log-dirs.sh)."""

import sys
from collections.abc import Iterable

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException, ToolExit, execution_failure, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.java.number import number
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.log_dirs import LogDir
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        about = "This tool helps to query log directory usage on the specified brokers."
        usage.maybe_print_help_or_version(options, arguments, about)
        usage.require(options, "bootstrap-server", "describe")
        return _run_action(options)
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1


def _run_action(options: Options) -> int:
    from ottla.cli.clients.cluster_connection import with_admin

    config = options.text("command-config")
    properties = {"client.id": "log-dirs-tool", **({} if config is None else read_properties(config))}

    async def run_action(cluster: Cluster) -> int:
        topics = _words(options, "topic-list")
        brokers = _words(options, "broker-list")
        try:
            await _describe(cluster, topics, {number(word) for word in brokers})
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            raise execution_failure(error) from error
        return 0

    return with_admin(options.text("bootstrap-server") or "", properties, run_action)


def _words(options: Options, name: str) -> list[str]:
    return [word for word in (options.text(name) or "").split(",") if word]


async def _describe(cluster: Cluster, topics: list[str], wanted: set[int]) -> None:
    from ottla.client.core.admin.cluster import describe_cluster
    from ottla.client.core.admin.log_dirs import describe_log_dirs

    existing = {node.id for node in (await cluster.call(describe_cluster())).nodes}
    if not wanted <= existing:
        sys.stderr.write(
            f"ERROR: The given brokers do not exist from --broker-list: {_listed(wanted - existing)}. "
            f"Current existent brokers: {_listed(existing)}\n"
        )
        raise ToolExit(1)

    sys.stdout.write("Querying brokers for log directories information\n")
    brokers = sorted(wanted or existing)
    described = await cluster.call_all(describe_log_dirs(broker) for broker in brokers)
    dirs_by_broker = dict(zip(brokers, described, strict=True))
    sys.stdout.write(f"Received log directory information from brokers {_listed(dirs_by_broker)}\n")
    sys.stdout.write(_json(dirs_by_broker, topics) + "\n")


def _listed(brokers: Iterable[int]) -> str:
    return ",".join(str(broker) for broker in sorted(brokers))


def _json(dirs_by_broker: dict[int, list[LogDir]], topics: list[str]) -> str:
    """Build the JSON report, ordering its keys as a Java HashMap would so that it matches Kafka's."""
    import json

    from ottla.cli.java.exception_names import exception_class
    from ottla.java.hash_order import hash_order, partition_hash

    brokers = [
        {
            "broker": broker,
            "logDirs": [
                {
                    "partitions": [
                        {
                            "partition": str(topic_partition),
                            "size": directory.replicas[topic_partition].size,
                            "offsetLag": directory.replicas[topic_partition].offset_lag,
                            "isFuture": directory.replicas[topic_partition].is_future,
                        }
                        for topic_partition in hash_order(directory.replicas, partition_hash)
                        if not topics or topic_partition.topic in topics
                    ],
                    "error": None if directory.error is None else exception_class(directory.error),
                    "logDir": directory.path,
                }
                for directory in dirs
            ],
        }
        for broker, dirs in dirs_by_broker.items()
    ]
    return json.dumps({"brokers": brokers, "version": 1}, separators=(",", ":"), ensure_ascii=False)
