"""Searches ten topics for one patient, with `ottla tail` and with kcat piped into grep.

Each batch has one or two records, as live producers write them.
"""

import shlex
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

from bench.cases.case import Case
from bench.harness.commands import run_command
from bench.harness.contenders import Contender
from bench.harness.figures import RESIDENT, TIME, Figures
from bench.harness.results import KCAT
from ottla.client.blocking import Producer

_TOPICS = 10
_PARTITIONS = 3
_RECORDS = 300_000
_BATCH_BYTES = 256
_PATIENTS = 10_007
_PATIENT = "P-00042"


@contextmanager
def _filled_topics(contender: Contender) -> Iterator[list[str]]:
    nodes = contender.shared()
    with ExitStack() as stack:
        topics = [stack.enter_context(nodes.topic(_PARTITIONS)) for _ in range(_TOPICS)]
        with Producer(bootstrap_servers=nodes.bootstrap, batch_size=_BATCH_BYTES) as producer:
            for number in range(int(_RECORDS * contender.scale)):
                key = b"P-%05d" % (number % _PATIENTS)
                value = b'{"patient": "%s", "ward": "icu", "pulse": 72, "sequence": %d}' % (key, number)
                producer.enqueue(topics[number % _TOPICS], value, key=key)
        yield topics


def _tail(contender: Contender, condition: str, *, is_one_command: bool = True) -> Figures:
    with _filled_topics(contender) as topics:
        bootstrap = contender.shared().bootstrap
        options = bootstrap, condition, "--from-beginning", "--no-follow", "--registry=none"
        lists = [",".join(topics)] if is_one_command else topics
        times_s, megabytes = zip(*(run_command("tail", names, *options) for names in lists), strict=True)
    return {TIME: sum(times_s), RESIDENT: max(megabytes)}


def _kcat_and_grep(contender: Contender) -> Figures:
    with _filled_topics(contender) as topics:
        # With the default wait, kcat would take half a second to detect the end of each topic.
        kcat = ["kcat", "-C", "-e", "-q", "-K:", "-X", "fetch.wait.max.ms=10"]
        readers = [shlex.join([*kcat, "-b", contender.shared().bootstrap, "-t", topic]) for topic in topics]

        began_s = time.perf_counter()
        pipeline = f"({' && '.join(readers)}) | grep -Fw {_PATIENT}"
        subprocess.run(["bash", "-o", "pipefail", "-c", pipeline], check=True, stdout=subprocess.DEVNULL)
        return {TIME: time.perf_counter() - began_s}


_BY_KEY = f"--key={_PATIENT}"
CASES = [
    Case("search ten topics by key, together", partial(_tail, condition=_BY_KEY), (Contender,)),
    Case(
        "search ten topics by key, one by one",
        partial(_tail, condition=_BY_KEY, is_one_command=False),
        (Contender,),
    ),
    Case("search ten topics by word", partial(_tail, condition=f"--word={_PATIENT}"), (Contender,)),
    Case("search ten topics by field", partial(_tail, condition=f"--where=patient={_PATIENT}"), (Contender,)),
    Case("search ten topics with kcat and grep", _kcat_and_grep, (Contender,), needs=KCAT),
]
