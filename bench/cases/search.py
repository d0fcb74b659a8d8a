"""`ottla tail` searches a million records in ten topics for one key."""

from contextlib import ExitStack
from functools import partial

from bench.cases.case import Case
from bench.commands import run_command
from bench.contenders import Contender
from bench.figures import RESIDENT, TIME, Figures
from ottla.client.blocking import Producer

_TOPICS = 10
_PARTITIONS = 3
_RECORDS = 1_000_000
_PATIENTS = 10_007


def _search(contender: Contender, *, is_one_command: bool) -> Figures:
    nodes = contender.shared()
    with ExitStack() as stack:
        topics = [stack.enter_context(nodes.topic(_PARTITIONS)) for _ in range(_TOPICS)]
        with Producer(bootstrap_servers=nodes.bootstrap) as producer:
            for number in range(int(_RECORDS * contender.scale)):
                key = b"P-%05d" % (number % _PATIENTS)
                value = b'{"patient": "%s", "ward": "icu", "pulse": 72, "sequence": %d}' % (key, number)
                producer.enqueue(topics[number % _TOPICS], value, key=key)
        options = nodes.bootstrap, "--key=P-00042", "--from-beginning", "--no-follow", "--registry=none"
        lists = [",".join(topics)] if is_one_command else topics
        times_s, megabytes = zip(*(run_command("tail", names, *options) for names in lists), strict=True)
    return {TIME: sum(times_s), RESIDENT: max(megabytes)}


CASES = [
    Case("search ten topics by key, together", partial(_search, is_one_command=True), (Contender,)),
    Case("search ten topics by key, one by one", partial(_search, is_one_command=False), (Contender,)),
]
