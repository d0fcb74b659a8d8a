"""An encrypted backup to a directory and its restore, beside librdkafka reading the same records."""

import os
import subprocess
import sys
import tempfile
import time
from functools import partial

from tests.support.paths import sources

from bench.cases.case import Case
from bench.cases.clients import consume, produce, text
from bench.contenders import Contender
from bench.figures import RESIDENT, SHARE_OF_READING, THROUGHPUT, Figures

_RECORDS = 2_000_000
_SIZE = 1_000


def _run(*arguments: str) -> tuple[float, float]:
    """Run a command of Ottla. Return its duration in seconds, and its peak memory in MB."""
    environment = os.environ | {"PYTHONPATH": sources(), "OTTLA_BACKUP_KEY": "the key of the benchmark"}
    # A child inherits the peak memory of its parent, so a small parent measures it.
    measure = "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:])"
    measure += "; print(resource.getrusage(-1)[2])"
    began = time.perf_counter()
    output = subprocess.check_output(
        [sys.executable, "-c", measure, sys.executable, "-m", "ottla", *arguments], env=environment
    )
    return time.perf_counter() - began, int(output.split()[-1]) * 1024 / 1e6


def _measure(contender: Contender, *, restores: bool) -> Figures:
    nodes = contender.shared()
    count = int(_RECORDS * contender.scale)
    with nodes.topic() as topic, tempfile.TemporaryDirectory(prefix="backup-") as directory:
        produce(nodes.bootstrap, topic, count, text(_SIZE))
        os.sync()  # or the disk would still write these records during the backup
        began = time.perf_counter()
        consume(nodes.bootstrap, topic, count)
        reading_s = time.perf_counter() - began
        took_s, megabytes = _run("backup", "run", f"{directory}/backup", nodes.bootstrap)
        if restores:
            took_s, megabytes = _run("restore", f"{directory}/backup", "--dir", f"{directory}/data")
    return {
        THROUGHPUT: count * _SIZE / 1e6 / took_s,
        SHARE_OF_READING: reading_s / took_s,
        RESIDENT: megabytes,
    }


CASES = [
    Case("back up 2 GB", partial(_measure, restores=False), (Contender,)),
    Case("restore 2 GB", partial(_measure, restores=True), (Contender,), once=True),
]
