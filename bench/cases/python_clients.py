"""Compares Python clients: records per second, and CPU time of the client for each record."""

import json
import subprocess
import sys
from functools import partial

from bench.cases.case import Case
from bench.contenders import Contender
from bench.figures import CPU_PER_RECORD, RECORDS, Figures
from bench.nodes import ROOT
from bench.python_client import WORK
from bench.results import OURS

_RECORDS = {"aiokafka": 300_000, "kafka-python": 50_000}
"""By library, so that each runs for a few seconds."""
_RECORDS_OF_OTHERS = 1_000_000


def _run(contender: Contender, library: str, verb: str) -> Figures:
    nodes = contender.shared()
    count = int(_RECORDS.get(library, _RECORDS_OF_OTHERS) * contender.scale)
    with nodes.topic() as topic:
        if verb == "reads":
            _measure(OURS, "writes", nodes.bootstrap, topic, count)
        took_s, cpu_s = _measure(library, verb, nodes.bootstrap, topic, count)
    return {CPU_PER_RECORD: cpu_s / count * 1e6, RECORDS: count / took_s}


def _measure(library: str, verb: str, bootstrap: str, topic: str, count: int) -> list[float]:
    """Return the elapsed seconds and the CPU seconds of the client."""
    command = [sys.executable, "-m", "bench.python_client", library, verb, bootstrap, topic, str(count)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=300, check=True)
    seconds: list[float] = json.loads(done.stdout.splitlines()[-1])
    return seconds


CASES = [
    Case(
        f"a Python client {verb} 100 B",
        partial(_run, library=library, verb=verb),
        (Contender,),
        library=library,
    )
    for verb in ("writes", "reads")
    for library in WORK
]
