"""`ottla groups-tool`: list groups of all types (kafka-groups.sh)."""

import sys
from collections.abc import Callable

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.clients.log_line import log_trace
from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, message_of, print_error
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupListing, GroupType
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_ABOUT = "This tool helps to list groups of all types."
_LOGGER = "org.apache.kafka.tools.GroupsCommand"
_WIDTH_MIN = 20
_TIMEOUT_MS = 30_000


def run(arguments: list[str]) -> int:
    try:
        options = _options(arguments)
        return _run_action(options)
    except ToolExit as ended:
        return ended.code
    except (JavaException, ConfigException) as failure:
        print_error(failure)
        return 1


def _options(arguments: list[str]) -> Options:
    usage = Usage(__file__)
    try:
        options = usage.parse(arguments)
    except OptionFailure as failure:
        usage.end(str(failure))

    usage.maybe_print_help_or_version(options, arguments, _ABOUT)
    if not options.has("list"):
        usage.end("Command must include exactly one action: --list.")
    if options.has("group-type") and GroupType.parse(options.text("group-type") or "") is GroupType.UNKNOWN:
        raise IllegalArgument("--group-type must be a valid group type.")

    usage.exclude(options, "consumer", "group-type", "protocol", "share", "streams")
    usage.exclude(options, "share", "consumer", "group-type", "protocol", "streams")
    usage.exclude(options, "streams", "consumer", "group-type", "protocol", "share")
    return options


def _run_action(options: Options) -> int:
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.client.administering.groups import NodesUnknown, list_all_groups
    from ottla.java.hash_order import hash_order

    config = options.text("command-config")
    properties = {} if config is None else read_properties(config)

    async def run_action(cluster: Cluster) -> int:
        groups = {group.id: group for group in await list_all_groups(cluster, timeout_ms=_TIMEOUT_MS)}
        wanted = _group_filter(options)
        _print([groups[id_] for id_ in hash_order(groups) if wanted(groups[id_])])
        return 0

    try:
        return with_admin(options.text("bootstrap-server") or "", properties, run_action)
    except (
        ApiError,
        CallTimedOut,
        ConfigException,
        JavaException,
        NodesUnknown,
        UnsupportedVersion,
    ) as error:
        sys.stdout.write(f"Error while executing groups command : {message_of(error)}\n")
        log_trace(error, _LOGGER)
        return 1


def _group_filter(options: Options) -> Callable[[GroupListing], bool]:
    protocol = options.text("protocol")
    if options.has("group-type"):
        type_ = GroupType.parse(options.text("group-type") or "")
        return lambda group: group.type is type_ and protocol in (None, group.protocol_type)
    if protocol is not None:
        return lambda group: group.protocol_type == protocol
    if options.has("consumer"):
        return lambda group: group.protocol_type in ("consumer", "") or group.type is GroupType.CONSUMER
    if options.has("share"):
        return lambda group: group.type is GroupType.SHARE
    if options.has("streams"):
        return lambda group: group.type is GroupType.STREAMS
    return lambda group: True


def _print(groups: list[GroupListing]) -> None:
    rows = [(group.id, group.type.value, group.protocol_type) for group in groups]
    width = max([_WIDTH_MIN, *(len(cell) for row in rows for cell in row)])
    sys.stdout.write(" ".join(f"{head:{width}}" for head in ("GROUP", "TYPE", "PROTOCOL")) + "\n")
    for row in rows:
        sys.stdout.write("".join(f"{cell:{width}} " for cell in row) + "\n")
