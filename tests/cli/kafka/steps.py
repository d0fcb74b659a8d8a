"""Transcript steps shared by the Kafka and Ottla nodes and tools."""

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from tests.cli.kafka.transcript import Step


class Node(Protocol):
    """A node of Ottla or Apache Kafka."""

    controller_port: int

    @property
    def bootstrap(self) -> str: ...
    def start(self) -> None: ...
    def stop(self) -> None: ...


def addresses(nodes: Mapping[int, Node], controller: int) -> dict[str, str]:
    """Return the values of `$B`, `$B2`, … and `$C`.

    Longer names come first, for replacement in this order.
    """
    brokers = {f"$B{id_}": node.bootstrap for id_, node in nodes.items() if id_ not in (1, controller)}
    return {**brokers, "$B": nodes[1].bootstrap, "$C": f"127.0.0.1:{nodes[controller].controller_port}"}


def write_file(step: Step, directory: Path, variables: dict[str, str]) -> None:
    """Write the file of a `file` step, with its variables replaced."""
    text = "".join(f"{line}\n" for line in step.stdin)
    for variable, value in variables.items():
        text = text.replace(variable, value)
    (directory / step.text).write_text(text)


def change_node(step: Step, nodes: Mapping[int, Node]) -> None:
    """Stop or start a broker, as in `broker 2 stops` or `broker 2 starts`."""
    id_, action = step.text.split()
    node = nodes[int(id_)]
    if action == "stops":
        node.stop()
    else:
        node.start()
