"""Run the situations in order on a node with two log directories."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from tests.system.differential import recording
from tests.system.differential.recorder import Recorder
from tests.system.differential.situations.missing_brokers import missing_brokers
from tests.system.differential.situations.preferred_directories import preferred_directories

NAMES = ("preferred_directories", "missing_brokers")


def settings(root: Path) -> dict[str, str]:
    """Return the settings of a node with data under `root`."""
    return recording.SETTINGS | {
        "log.dirs": f"{root}/one,{root}/two",
        "broker.session.timeout.ms": "600000",  # the other brokers send one heartbeat, and never fetch
        "replica.lag.time.max.ms": "600000",
    }


def record_responses(node: recording.Node, root: Path) -> dict[str, dict[str, Any]]:
    """Return the responses of a running node by situation and label."""
    sections: list[Callable[[Recorder], None]] = [partial(preferred_directories, root=root), missing_brokers]
    return {name: recording.run_section(section, node) for name, section in zip(NAMES, sections, strict=True)}
