"""`ottla broker-api-versions`: show the API versions that brokers support (kafka-broker-api-versions.sh)."""

import asyncio
import sys

from ottla.cli.clients.client_properties import Definition, read_properties
from ottla.cli.java.exceptions import JavaException, ToolExit, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.tool_formats.api_versions import describe_node_apis
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import ANYONE
from ottla.client.core.cluster_view import NodeAddress
from ottla.config.config_exception import ConfigException
from ottla.net.channel import Disconnected

_REQUEST_TIMEOUT: dict[str, Definition] = {"request.timeout.ms": ("INT", "5000", None)}
_PAUSE_S = 0.05


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        usage.maybe_print_help_or_version(
            options, arguments, "This tool helps to retrieve broker version information."
        )
        usage.require(options, "bootstrap-server")
        return asyncio.run(_print_versions(_cluster(options)))
    except ToolExit as ended:
        return ended.code
    except (ConfigException, JavaException) as failure:
        print_error(failure)
        return 1


def _cluster(options: Options) -> Cluster:
    from ottla.cli.clients.client_properties import ClientProperties
    from ottla.cli.clients.cluster_connection import notice_logger, resolve_bootstrap

    config = options.text("command-config")
    properties = ClientProperties({} if config is None else read_properties(config), _REQUEST_TIMEOUT)
    addresses = resolve_bootstrap(options.text("bootstrap-server") or "")
    return Cluster(addresses, properties.settings("admin-1"), notice_logger("LegacyAdminClient", "admin-1"))


async def _print_versions(cluster: Cluster) -> int:
    try:
        for node in await _discover_brokers(cluster):
            sys.stdout.write(await describe_node_apis(cluster, node))
    finally:
        await cluster.close()
    return 0


async def _discover_brokers(cluster: Cluster) -> list[NodeAddress]:
    """Return all brokers, retrying until the metadata lists at least one."""
    from ottla.client.core.cluster_view import metadata_request

    while True:
        try:
            cluster.view.update(await cluster.request(ANYONE, metadata_request(None)))
        except Disconnected:
            raise JavaException(
                f"Request METADATA failed on brokers [{_format_bootstrap_nodes(cluster)}]"
            ) from None
        if cluster.view.nodes:
            return list(cluster.view.nodes.values())
        await asyncio.sleep(_PAUSE_S)


def _format_bootstrap_nodes(cluster: Cluster) -> str:
    return ", ".join(
        f"{node.host}:{node.port} (id: {node.id} rack: null isFenced: false)" for node in cluster.bootstrap
    )
