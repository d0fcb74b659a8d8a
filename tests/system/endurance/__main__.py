"""Check that no process leaks resources while clients, groups, topics and connectors come and go:
`make endurance`."""

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

from ottla.host.proxies import add_this_machine_to_no_proxy
from tests.system.endurance.scenario import Samples, run
from tests.system.endurance.usage import is_flat, quarters

_ROUNDS_PER_LINE = 20


def main() -> int:
    """Print the medians of each quarter of the run. Returns 1 if a process grows, otherwise 0."""
    parser = argparse.ArgumentParser(prog="make endurance", description=__doc__)
    parser.add_argument("--seconds", type=float, default=3600, help="duration (default: 3600)")
    parser.add_argument("--round", type=float, default=5, help="seconds per round, at least (default: 5)")
    options = parser.parse_args()
    add_this_machine_to_no_proxy()
    directory = Path(tempfile.mkdtemp(prefix="endurance-"))
    _print(f"The logs are in {directory}, which is removed if the run passes.")
    samples = run(options.seconds, options.round, directory, _show_progress)
    _print(f"\nMB/open files in each quarter of {len(samples['clients'])} rounds")
    for name, series in samples.items():
        columns = "".join(f"{memory:9.1f}/{files:<4.0f}" for memory, files in quarters(series))
        _print(f"{name:<18}{columns} {'flat' if is_flat(series) else 'GROWS'}")
    if not all(map(is_flat, samples.values())):
        return 1
    shutil.rmtree(directory)
    return 0


def _show_progress(samples: Samples) -> None:
    if (rounds := len(samples["clients"])) % _ROUNDS_PER_LINE == 0:
        latest = (f"{name} {series[-1][0]:.1f}/{series[-1][1]}" for name, series in samples.items())
        _print(f"round {rounds}: {', '.join(latest)}")


def _print(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


sys.exit(main())
