"""What the cases of connectors share. Rates count CPU time, so that other processes do not change them."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from bench.cases.connect import Worker, new_worker
from bench.contenders import Contender
from bench.figures import CONNECTOR_RATE, LIBRARY_RATE, SHARE_OF_LIBRARY, Figures
from ottla.client.blocking import Producer

OURS = (Contender,)
"""The contenders of a case without a counterpart in Java."""
TOPIC = "lines-0"


@contextmanager
def running_worker(contender: Contender) -> Iterator[Worker]:
    """Yield a distributed worker, with JSON as its default converter. Its broker has the empty `TOPIC`."""
    with new_worker(contender, topics=1) as worker:
        yield worker.start()


def produce(worker: Worker, values: Sequence[bytes], topic: str = TOPIC) -> None:
    """Write records for a sink."""
    with Producer(bootstrap_servers=worker.bootstrap) as producer:
        for value in values:
            producer.enqueue(topic, value)


def worker_cpu_s(worker: Worker, work: Callable[[], object]) -> float:
    """Return the CPU time of a worker and its tasks while `work` runs."""
    before_s = worker.cpu_s
    work()
    return worker.cpu_s - before_s


def own_cpu_s(work: Callable[[], object]) -> float:
    """Return the CPU time of this process, with all its threads, while `work` runs."""
    before_s = time.process_time()
    work()
    return time.process_time() - before_s


def rates(count: int, *, connector_s: float, library_s: float) -> Figures:
    """Return the figures for `count` records, from the CPU times of a connector and of its library."""
    return {
        CONNECTOR_RATE: count / connector_s,
        SHARE_OF_LIBRARY: library_s / connector_s,
        LIBRARY_RATE: count / library_s,
    }
