"""Places in the checkout."""

from pathlib import Path

ROOT = Path(__file__).parents[2]
FRAMEWORKS = ROOT / "build/frameworks"
"""The environment with other stream-processing frameworks."""


def usage_file(command: str) -> Path:
    """Return the help text of the Kafka tool that `ottla COMMAND` runs."""
    return ROOT / "src/ottla/cli/kafka" / command.removesuffix("-tool").replace("-", "_") / "usage.txt"
