"""Compare the performance of Ottla and Apache Kafka under the same load on the same machine: `make bench`."""

import argparse
import platform
import re
import shlex
import sys
from contextlib import redirect_stdout

from bench.harness.before import check_out, slower
from bench.harness.contenders import BUILT
from bench.harness.measuring import absent_peers, is_optimized, measure
from bench.harness.nodes import ROOT
from bench.harness.results import Results, flaws_of
from bench.reports import documents
from bench.sections import SECTIONS, chosen
from ottla.host.proxies import add_this_machine_to_no_proxy

RESULTS = BUILT / "results.json"


def main() -> int:
    """Run the selected benchmarks and write the reports. Returns 1 if a benchmark failed, otherwise 0."""
    parser = _parser()
    options = parser.parse_args()
    if options.docs and options.words:
        parser.error("the pages show one complete run, so --docs takes no words")
    if options.docs and not options.again and (problem := _why_unpublishable()):
        parser.error(problem)

    add_this_machine_to_no_proxy()
    with redirect_stdout(sys.stderr if options.json else sys.stdout):
        results = Results.read(RESULTS) if options.again else _measure(options)
        results.write(RESULTS)
        if options.docs:
            documents.update(results)

        for title, reason in results.absent.items():
            print(f"skipped: {title}: {reason}")
        for title, reason in results.failed.items():
            print(f"failed: {title}: {reason}")
        for flaw in flaws_of(results.rows):
            print(f"no ratio: {flaw}")
        for change in slower(results.rows):
            print(f"slower than before: {change}")
        print(f"All figures: {RESULTS}")
    if options.json:
        print(results.json())

    return 1 if results.failed else 0


def _why_unpublishable() -> str | None:
    """Return why this machine's results can't be published, or None if they can.

    Publishing requires every peer, and the Docker image's Python version, built with PGO.
    """
    for title, reason in absent_peers().items():
        return f"--docs needs {title}, but {reason}"

    [wanted] = re.findall(r"^ARG BASE=python:(\d+\.\d+)", (ROOT / "Dockerfile").read_text(), re.MULTILINE)
    if is_optimized() and platform.python_version().startswith(f"{wanted}."):
        return None
    return (
        f"--docs needs Python {wanted} with PGO, as in the image. Install it from python.org, Debian or "
        f"conda-forge, and add PYTHON=python{wanted}"
    )


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="make bench", description=__doc__)
    parser.add_argument(
        "words",
        nargs="*",
        metavar="WORD",
        help=f"select by a word of a title or section: {', '.join(SECTIONS)}",
    )
    parser.add_argument("--all", action="store_true", help="all cases and all libraries, which takes hours")
    parser.add_argument(
        "--repetitions", type=int, default=3, help="number of measurements per median (default: 3)"
    )
    parser.add_argument("--quick", action="store_true", help="measure once, with a fifth of the load")
    parser.add_argument(
        "--before", metavar="COMMIT", help="also measure Ottla as it was, and list what has become slower"
    )
    parser.add_argument("--json", action="store_true", help="print the results as JSON")

    parser.add_argument(
        "--docs",
        action="store_true",
        help="write the results of a complete run into docs/ and the READMEs",
    )
    parser.add_argument(
        "--again", action="store_true", help="report the last results without measuring again"
    )
    return parser


def _measure(options: argparse.Namespace) -> Results:
    words = shlex.join(sys.argv[1:])
    return measure(
        chosen(options.words, is_all=options.all),
        repetitions=1 if options.quick else options.repetitions,
        scale=0.2 if options.quick else 1.0,
        command=f'make bench ARGS="{words}"' if words else "make bench",
        keep=RESULTS,
        before=check_out(options.before) if options.before else None,
    )


if __name__ == "__main__":
    sys.exit(main())
