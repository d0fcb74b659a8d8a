"""Formats a node's API versions for kafka-broker-api-versions and kafka-cluster."""

from collections.abc import Iterator, Mapping

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import Node
from ottla.client.core.cluster_view import NodeAddress
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.index import BY_KEY


async def describe_node_apis(cluster: Cluster, node: NodeAddress) -> str:
    """Format one line for the node, and one line for each of its APIs.

    If the node can't be reached, format the error instead.
    """
    name = f"{node.host}:{node.port} (id: {node.id} rack: {node.rack or 'null'} isFenced: false)"
    try:
        served = (await cluster.channel(Node(node.id))).connection.versions
    except (ApiError, Disconnected) as error:
        return f"{name} -> ERROR: {error}\n"
    assert served is not None, "an open channel knows the versions"
    return f"{name} -> (\n\t" + ",\n\t".join(version_lines(served)) + "\n)\n"


def version_lines(served: Mapping[int, tuple[int, int]]) -> Iterator[str]:
    """Yield a line for each API that is known to the node or to Ottla.

    Each line shows the version that Ottla would use.
    """
    known = {key for key, api in BY_KEY.items() if "broker" in api.listeners}
    for key in sorted(known | served.keys()):
        if key not in BY_KEY:
            yield f"UNKNOWN({key}): {_range(*served[key])}"
            continue

        api = BY_KEY[key]
        head = f"{api.request[1].removesuffix('Request')}({key}): "
        if key not in served:
            yield f"{head}UNSUPPORTED"
            continue

        lowest, highest = served[key]
        if api.versions[1] < lowest:
            usable = "unusable: node too new"
        elif highest < api.versions[0]:
            usable = "unusable: node too old"
        else:
            usable = f"usable: {min(highest, api.versions[1])}"
        yield f"{head}{_range(lowest, highest)} [{usable}]"


def _range(lowest: int, highest: int) -> str:
    return str(lowest) if lowest == highest else f"{lowest} to {highest}"
