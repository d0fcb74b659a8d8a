"""Inject every kind of fault into a cluster and print one line of results per kind: `make chaos`."""

import argparse
import json
import shutil
import sys
import tempfile
import time
from pathlib import Path

from ottla.sim.invariants import Violation
from tests.system.chaos.faults import FAULTS
from tests.system.chaos.scenario import run


def main() -> int:
    """Run all selected faults. Returns 1 if a record was lost, duplicated or moved, otherwise 0."""
    parser = argparse.ArgumentParser(prog="make chaos", description=__doc__)
    parser.add_argument("--fault", choices=FAULTS, action="append", help="only this fault; can be repeated")
    parser.add_argument("--seconds", type=float, default=60, help="duration per fault (default: 60)")
    parser.add_argument(
        "--seed", type=int, default=int(time.time()), help="seed for the targets and times of faults"
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object per fault")
    options = parser.parse_args()
    violated = False
    for fault in options.fault or FAULTS:
        directory = Path(tempfile.mkdtemp(prefix=f"chaos-{fault}-"))
        try:
            outcome = run(fault, options.seconds, options.seed, directory, _show_progress)
        except Violation as violation:
            violated = True
            _print_result(
                options.json, fault, options.seed, violation=str(violation), directory=str(directory)
            )
        else:
            shutil.rmtree(directory)
            _print_result(options.json, fault, options.seed, **outcome._asdict())
    return int(violated)


def _show_progress(line: str) -> None:
    if sys.stderr.isatty():
        sys.stderr.write(f"\x1b[2K\r  {line}")
        sys.stderr.flush()


def _print_result(as_json: bool, fault: str, seed: int, **found: object) -> None:
    text = "  ".join(f"{name} {value}" for name, value in found.items())
    line = json.dumps({"fault": fault, "seed": seed, **found}) if as_json else f"{fault:<12} {text}"
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


sys.exit(main())
