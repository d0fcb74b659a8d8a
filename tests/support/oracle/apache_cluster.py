"""An Apache Kafka cluster with one controller (node 101) and brokers numbered from 1."""

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.support.oracle.apache_kafka import ApacheKafka

CONTROLLER = 101


@contextmanager
def apache_cluster(
    directory: Path, brokers: int, format_arguments: Sequence[str] = ()
) -> Iterator[dict[int, ApacheKafka]]:
    """Format and start a cluster. Yields the nodes by id and kills them at the end."""
    nodes = {
        id_: ApacheKafka(directory / f"node-{id_}", static_voter=True, format_arguments=format_arguments)
        for id_ in (CONTROLLER, *range(1, brokers + 1))
    }
    voter = f"{CONTROLLER}@127.0.0.1:{nodes[CONTROLLER].controller_port}"
    for id_, node in nodes.items():
        node.overrides = _roles(id_, node) | {"node.id": str(id_), "controller.quorum.voters": voter}
    try:
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(ApacheKafka.format, nodes.values()))
            list(pool.map(ApacheKafka.start, nodes.values()))
        yield nodes
    finally:
        for node in nodes.values():
            node.kill()


def _roles(id_: int, node: ApacheKafka) -> dict[str, str]:
    role, name, port = (
        ("controller", "CONTROLLER", node.controller_port)
        if id_ == CONTROLLER
        else ("broker", "PLAINTEXT", node.port)
    )
    address = f"{name}://127.0.0.1:{port}"
    return {"process.roles": role, "listeners": address, "advertised.listeners": address}
