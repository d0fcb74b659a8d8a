"""`ottla cluster`: show the state of a cluster and its problems."""

from typing import TYPE_CHECKING, Final

from ottla.cli.shared.overview.command import Overview, show
from ottla.cli.shared.overview.options import OPTIONS
from ottla.client.cluster import Cluster

if TYPE_CHECKING:
    from ottla.cli.cluster_overview.state import ClusterState

HELP: Final = f"""\
Show the nodes of a cluster with their roles, leaders and lag, and the problems of the cluster.

usage: ottla cluster [HOST:PORT] [OPTIONS]
       ottla cluster cluster-id | list-endpoints | api-versions | unregister | unregister-controller
                                                                as kafka-cluster does

{OPTIONS}"""
_KAFKA_SUBCOMMANDS: Final = (
    "api-versions",
    "cluster-id",
    "list-endpoints",
    "unregister",
    "unregister-controller",
)


def run(arguments: list[str]) -> int:
    if arguments and arguments[0] in _KAFKA_SUBCOMMANDS:
        from ottla.cli.kafka.cluster import main as cluster_tool

        return cluster_tool.run(arguments)
    from ottla.cli.cluster_overview.screen import as_json, screen

    return show(Overview("cluster", HELP, _fetch_state, screen, as_json), arguments)


async def _fetch_state(cluster: Cluster, name: str | None) -> "ClusterState":
    from ottla.cli.cluster_overview.fetching import fetch_state
    from ottla.server.runtime.loop.clock import Clock

    return await fetch_state(cluster, Clock().now().wall_ms)
