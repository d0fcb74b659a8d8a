"""Check the calls per request and per record, and startup modules and memory, against budgets."""

import argparse
import os
import platform
import sys
from collections.abc import Mapping, Sequence

from bench.budgets import conversion, records, requests
from bench.budgets.cluster import Workload, simulate
from bench.budgets.counts import COUNTS, PYTHON, Verdict, read_budgets, update_budgets
from bench.budgets.start import measure_start

WORKLOADS: Mapping[str, Workload] = {
    "produce": requests.produce,
    "fetch": requests.fetch,
    "offset_commit": requests.offset_commit,
    "process": records.process,
    "process_batches": records.process_batches,
    "streams": records.streams,
    "connect_sink": records.connect_sink,
    "connect_source": records.connect_source,
    "connect_avro": conversion.connect_avro,
}
NAMES = (*WORKLOADS, "start")
_MEMORY_RATIO_MAX = 2.0
"""The upper limit for `Footprint.memory_ratio`, with headroom for differences between Python builds."""


def main(arguments: Sequence[str]) -> int:
    """Print each count next to its budget. Return 1 if a budget is missed, otherwise 0."""
    options = _parse(arguments)
    budgets = read_budgets()
    verdicts = []
    memory_fits = True

    for name in options.names or NAMES:
        if name in WORKLOADS:
            parts = simulate(WORKLOADS[name])
            unit = "calls"
        else:
            footprint = measure_start()
            memory_fits = _check_memory(footprint.memory_ratio)
            parts = dict.fromkeys(footprint.modules, 1)
            unit = "modules"

        verdict = Verdict(name, sum(parts.values()), budgets[name])
        verdicts.append(verdict)
        result = f"{verdict.count:7.1f} {unit}, budget {verdict.budget:g} ({verdict.change:+z.1%})"
        _print_result(name, result, holds=verdict.holds)
        if options.explain:
            print(*(f"{count:27.3f} {part}" for part, count in parts.items()), sep="\n")

    if options.update:
        update_budgets(verdicts)
        print(f"Updated {COUNTS}. If a count has risen, give the reason in the commit message.")
    elif missed := " ".join(verdict.name for verdict in verdicts if not verdict.holds):
        print(f"To see what was counted:      make budgets ARGS='--explain {missed}'")
        print(f"To record an intended change: make budgets ARGS='--update {missed}'")
        return 1
    return 0 if memory_fits else 1


def _check_memory(ratio: float) -> bool:
    fits = ratio <= _MEMORY_RATIO_MAX
    _print_result("memory", f"{ratio:7.2f} times bare Python, at most {_MEMORY_RATIO_MAX:g}", holds=fits)
    return fits


def _print_result(name: str, result: str, *, holds: bool) -> None:
    print(f"{'ok' if holds else 'FAIL':4} {name:14} {result}", flush=True)


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    """Parse the options. Exit if this interpreter's counts wouldn't be comparable with the budgets."""
    parser = argparse.ArgumentParser(prog="make budgets", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"only these of: {', '.join(NAMES)}")
    parser.add_argument("--explain", action="store_true", help="list the counted functions and modules")
    parser.add_argument("--update", action="store_true", help=f"write the counts to {COUNTS.name}")
    options = parser.parse_args(arguments)

    if unknown := [name for name in options.names if name not in NAMES]:
        parser.error(f"there is no budget {unknown[0]}. Choose from: {', '.join(NAMES)}")
    if not platform.python_version().startswith(f"{PYTHON}."):
        parser.error(
            f"the counts are for Python {PYTHON}, as in the image, but this is {platform.python_version()}. "
            f"Install it, and run: make budgets PYTHON=python{PYTHON}"
        )
    if not os.environ.get("OTTLA_INTERPRETED"):
        parser.error(
            "calls in compiled code can't be counted. Run `make budgets`, or set OTTLA_INTERPRETED=1"
        )

    return options


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
