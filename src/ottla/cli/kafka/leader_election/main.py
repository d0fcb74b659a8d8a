"""`ottla leader-election`: elect partition leaders (kafka-leader-election.sh)."""

import sys

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException, ToolExit, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.tool_formats.json_values import COMMAND
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion

_ABOUT = (
    "This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported "
    "are preferred replicas and unclean replicas."
)
_PARTITION_OPTIONS = ("topic", "all-topic-partitions", "path-to-json-file")
_TIMEOUTS = {"default.api.timeout.ms": "30000", "request.timeout.ms": "15000"}


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        usage.maybe_print_help_or_version(options, arguments, _ABOUT)
        _check(usage, options)
        return _elect(options)
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1


def _check(usage: Usage, options: Options) -> None:
    missing = [name for name in ("bootstrap-server", "election-type") if not options.has(name)]
    if missing:
        raise JavaException(f"Missing required option(s): {', '.join(missing)}", COMMAND)

    usage.exclude(options, "admin.config", "command-config")
    if sum(options.has(name) for name in _PARTITION_OPTIONS) != 1:
        choices = ", ".join(_PARTITION_OPTIONS)
        text = f"One and only one of the following options is required: {choices}"
        raise JavaException(text, COMMAND)
    if options.has("topic") and not options.has("partition"):
        raise JavaException("Missing required option(s): partition", COMMAND)
    if options.has("partition") and not options.has("topic"):
        raise JavaException("Option partition is only allowed if topic is used", COMMAND)


def _elect(options: Options) -> int:
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.cli.kafka.leader_election.report import elect
    from ottla.protocol.election_type import ElectionType

    kind = ElectionType[options.choice("election-type") or ""]
    partitions = _partitions(options)

    if options.has("admin.config"):
        sys.stdout.write(
            "Option --admin.config has been deprecated and will be removed in a future version. "
            "Use --command-config instead.\n"
        )
    config = options.text("admin.config") or options.text("command-config")
    properties = _TIMEOUTS | ({} if config is None else read_properties(config))

    async def run_action(cluster: Cluster) -> int:
        await elect(cluster, kind, partitions)
        return 0

    return with_admin(options.text("bootstrap-server") or "", properties, run_action)


def _partitions(options: Options) -> list[TopicPartition] | None:
    """Return the partitions named on the command line, or None to select all partitions."""
    path = options.text("path-to-json-file")
    if path is not None:
        from ottla.cli.kafka.leader_election.partitions_file import read_partitions

        return read_partitions(path)

    topic = options.text("topic")
    partition = options.number("partition")
    return None if topic is None or partition is None else [TopicPartition(topic, partition)]
