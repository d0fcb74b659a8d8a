"""A test node for formatting on the local disk, with deterministic random numbers."""

from pathlib import Path
from typing import Any

from ottla.protocol.uuid import Uuid
from ottla.server.node.storage.formatter import FormatOptions, NodeToFormat, format_storage
from ottla.server.runtime.disk.local_disk import LocalDisk

CLUSTER = "AAAAAAAAQACAAAAAAAAAAA"
NOW_MS = 1_772_668_800_000


class CountingEntropy:
    """The `Entropy` port with increasing ids. `below` returns 0."""

    def __init__(self) -> None:
        self.drawn = 0

    def uuid(self) -> Uuid:
        self.drawn += 1
        return Uuid(b"\x11" * 15 + bytes([self.drawn]))

    def jitter(self) -> float:
        return 0.0

    def below(self, bound: int) -> int:
        return 0


def local_disk() -> LocalDisk:
    return LocalDisk(lambda path, error: None)


def a_node(root: Path, **changes: Any) -> NodeToFormat:
    """Return a combined node with two directories and a dynamic quorum."""
    values: dict[str, Any] = {
        "node_id": 1,
        "process_roles": frozenset({"broker", "controller"}),
        "log_dirs": (f"{root}/a", f"{root}/b"),
        "metadata_log_dir": f"{root}/a",
        "controller_listener": "CONTROLLER",
        "advertised_controller": ("", 9093),
        "has_static_voters": False,
    }
    return NodeToFormat(**values | changes)


def run_format(node: NodeToFormat, **options: Any) -> list[str]:
    """Format the node and return the output."""
    said: list[str] = []
    options.setdefault("cluster_id", CLUSTER)
    asked = FormatOptions(**options)
    format_storage(node, asked, local_disk(), CountingEntropy(), NOW_MS, said.append)
    return said
