"""Splits the tests into shards that CI runs in parallel.

A test file belongs to the shard with the longest matching path. One shard in each suite lists the root,
so a new test always runs somewhere. `python3 -m tools.shards` prints shard names as JSON for the workflows.
"""

import argparse
import json
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath

Shards = Mapping[str, list[str]]

INTEGRATION: Shards = {
    "backup": ["tests/backup", "tests/system/backup", "tests/system/tiering"],
    "client": [
        "tests/client",
        "tests/registry",
        "tests/schemas",
        "tests/testing",
        "tests/system/clients",
        "tests/system/registry",
    ],
    "cluster": ["tests/system"],
    "commands": ["tests/cli", "tests/operations", "tests/system/e2e/commands", "tests/system/e2e/operations"],
    "connect": ["tests/connect", "tests/system/connect"],
    "connectors": ["tests/system/connectors", "tests/system/meaning"],
    "console": ["tests/console", "tests/overview", "tests/system/console", "tests/system/hospital"],
    "docs": ["tests/docs"],
    "kafka": ["tests/system/differential", "tests/system/interchange"],
    "server": ["."],
    "simulation": ["tests/sim"],
    "streams": ["tests/streams"],
    "upgrade": ["tests/system/upgrade"],
}
"""Each shard should take less than ten minutes on two cores, including setup."""

NIGHTLY: Shards = {
    "connect": INTEGRATION["connect"] + INTEGRATION["connectors"],
    "docs": ["tests/docs"],
    "packages": ["."],
    "simulation": ["tests/sim"],
    "system": ["tests/system"],
    "weekly": [
        "tests/docs/test_kubernetes.py",
        "tests/docs/test_rolling_changes.py",
        "tests/sim/test_planted_bugs.py",
        "tests/system/windows",
    ],
}
"""Each shard should take less than two hours on two cores."""
EVERY_NIGHT = [name for name in NIGHTLY if name != "weekly"]


def shard_of(path: str, shards: Shards) -> str:
    """Return the shard that runs a path such as `tests/client/test_admin.py`."""
    owners = {owned: name for name, paths in shards.items() for owned in paths}
    return owners[max(filter(PurePosixPath(path).is_relative_to, owners), key=len)]


def shards_for_changes(paths: Iterable[str]) -> list[str]:
    """Return the integration shards for a pull request that changes these files."""
    return sorted({shard for path in paths for shard in _shards_for_change(PurePosixPath(path))})


def _shards_for_change(path: PurePosixPath) -> Iterable[str]:
    match path.parts:
        case ("src", "ottla", "connect", *_):
            return ["connect", "connectors", "upgrade"]
        case ("src", "ottla", package, _, *_):
            # These shards cover packages that other tests depend on, such as `protocol`, so run everything.
            shard = shard_of(f"tests/{package}", INTEGRATION)
            return INTEGRATION if shard in ("client", "server", "simulation") else [shard, "upgrade"]
        case ("tests" | "bench", *_, name) if name.startswith("test_"):
            return [shard_of(str(path), INTEGRATION)]
        case ("docs", *_):
            return ["docs"]
        case (name,) if name.endswith(".md"):
            return ["docs"]
        case _:  # version pins, the Makefile and test helpers can affect any test
            return INTEGRATION


def _changed_since(commit: str) -> list[str]:
    # Without --no-renames, a moved file would only be listed under its new path.
    command = ["git", "diff", "--name-only", "--no-renames", "--merge-base", "-z", commit, "--"]
    diff = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if diff.returncode:
        raise SystemExit(f"Can't list the changes since {commit}. Pass an existing branch or commit.")
    return diff.stdout.split("\0")[:-1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("base", nargs="?", help="only list the shards for the changes since this commit")
    base = parser.parse_args().base
    print(json.dumps(shards_for_changes(_changed_since(base)) if base else list(INTEGRATION)))


if __name__ == "__main__":
    main()
