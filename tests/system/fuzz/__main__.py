"""Send valid and corrupt requests for every supported API and version to a node: `make fuzz`."""

import argparse
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from rich.progress import Progress

from tests.system.fuzz.handshakes import HANDSHAKES
from tests.system.fuzz.hostile_clients import CLIENTS, Client
from tests.system.fuzz.run import Report, run
from tests.system.fuzz.series import Series, all_series
from tests.system.fuzz.siege import besieged
from tests.system.fuzz.sweep import count_requests, sweep


def main() -> int:
    """Run the fuzzer. Returns 1 if it found an error, otherwise 0."""
    parser = argparse.ArgumentParser(prog="make fuzz", description=__doc__)
    parser.add_argument("--seconds", type=float, default=0, help="continue with other seeds for this time")
    parser.add_argument(
        "--frames", type=int, default=300, help="number of frames per API and version (default: 300)"
    )
    parser.add_argument("--seed", type=int, help="default: the time, and 0 for extreme requests")
    parser.add_argument(
        "--only", default="", help="select API and version, such as broker:fetch:12:, or a part of it"
    )
    parser.add_argument(
        "--frame", type=int, help="send only this frame and the previous one, as errors may be logged late"
    )
    parser.add_argument("--extremes", help="send only the extreme requests with this part of a name")
    parser.add_argument("--every", type=int, default=1, help="send only each n-th extreme request")
    options = parser.parse_args()
    if options.extremes is not None:
        return int(_send_extremes(options.extremes, options.seed or 0, options.every))
    selected = [series for series in (*all_series(), HANDSHAKES) if options.only in f"{series}:"]
    numbers = (
        range(options.frames)
        if options.frame is None
        else range(max(0, options.frame - 1), options.frame + 1)
    )
    seed = int(time.time()) if options.seed is None else options.seed
    ends, failed = time.monotonic() + options.seconds, False
    while True:
        report = run(selected, numbers, seed, _show_progress)
        failed |= _print_report(report, seed)
        seed += 1
        if time.monotonic() >= ends:
            break
    if not options.only:
        failed |= _send_extremes("", options.seed or 0, options.every)
    return int(failed)


def _send_extremes(only: str, seed: int, every: int) -> bool:
    """Send the extreme requests of each kind of client. Returns whether there are findings."""
    clients = [each for each in CLIENTS if each.name == only.partition(":")[0]] or CLIENTS
    return sum(_sweep_as(client, only=only, seed=seed, every=every) for client in clients) > 0


def _sweep_as(client: Client, *, only: str, seed: int, every: int) -> int:
    """Send the extreme requests of one client to a new cluster. Returns the number of findings."""
    findings = 0
    with (
        tempfile.TemporaryDirectory(prefix="fuzz-") as directory,
        besieged(Path(directory)) as siege,
        Progress(transient=True, disable=not sys.stdout.isatty()) as progress,
    ):
        total = count_requests(siege, client, seed=seed, only=only) // every
        advance = partial(progress.advance, progress.add_task(client.name, total=total))
        for finding in sweep(siege, client, seed=seed, only=only, every=every, on_request=advance):
            findings += 1
            title = finding.partition("\n")[0]
            sys.stdout.write(f"{finding}\n  make fuzz ARGS=\"--seed {seed} --extremes '{title}'\"\n\n")
            sys.stdout.flush()
    sys.stdout.write(f"extremes, {client.name}: {siege.attacks} attacks, {findings} findings\n")
    sys.stdout.flush()
    return findings


def _show_progress(series: Series, report: Report) -> None:
    if sys.stderr.isatty():
        sys.stderr.write(f"\x1b[2K\r  {series}  {report.frames} frames")
        sys.stderr.flush()


def _print_report(report: Report, seed: int) -> bool:
    """Print the results. Returns whether there are findings."""
    for series, number, what in report.findings:
        sys.stdout.write(f"{what}\n  make fuzz ARGS='--seed {seed} --only {series}: --frame {number}'\n\n")
    sys.stdout.write(
        f"seed {seed}: {report.frames} frames, {report.decoded_share:.0%} decoded, "
        f"{len(report.findings)} findings, {report.growth_mib:.1f} MiB more memory\n"
    )
    sys.stdout.flush()
    return bool(report.findings)


sys.exit(main())
