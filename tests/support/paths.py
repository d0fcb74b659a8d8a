"""Paths in the checkout."""

import os
from pathlib import Path

ROOT = Path(__file__).parents[2]
FRAMEWORKS = ROOT / "build/frameworks"
"""The environment with other stream-processing frameworks."""


def usage_file(command: str) -> Path:
    """Return the help text of the Kafka tool that `ottla COMMAND` runs."""
    return ROOT / "src/ottla/cli/kafka" / command.removesuffix("-tool").replace("-", "_") / "usage.txt"


def sources() -> str:
    """Return the folder that nodes and workers run from. A benchmark of an earlier commit names another."""
    return os.environ.get("OTTLA_SOURCES", str(ROOT / "src"))
