"""Crash recovery of a full segment on a single node. The sizing guide quotes these figures."""

import os
from collections.abc import Callable, Iterator
from functools import partial

from tests.support.aged import shapes
from tests.support.aged.logs import age_partition
from tests.support.waiting import wait_until

from bench.aging.cluster import PATIENCE_S
from bench.aging.probes import peak_memory_mb
from bench.cases.case import Case
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_TIME, PEAK_MEMORY, Figures
from ottla.server.core.log.files.checkpoints import CLEAN_SHUTDOWN

_SEGMENT_BYTES = 1_000_000_000


def _recover(contender: Contender, batches: Callable[[], Iterator[shapes.Batch]]) -> Figures:
    """Measure the entire startup, including the time that an empty node would take."""
    with contender.new() as nodes:
        [node] = nodes.each
        log = node.directory / "data/aged-0"
        node.start(PATIENCE_S)
        nodes.create(["aged"])
        wait_until(log.exists)
        nodes.stop()

        age_partition([log], batches(), int(_SEGMENT_BYTES * contender.scale))
        for file in (log.parent / CLEAN_SHUTDOWN, *log.glob("*.snapshot")):
            file.unlink()  # only a clean shutdown writes these
        os.sync()

        figures = nodes.timed(partial(node.start, PATIENCE_S))
        return {CPU_TIME: figures[CPU_TIME], PEAK_MEMORY: peak_memory_mb(*nodes.pids())} | figures


CASES = [
    Case("recover 1 GB of small batches", partial(_recover, batches=shapes.readings), once=True),
    Case("recover 1 GB of transactions", partial(_recover, batches=shapes.transactions), once=True),
]
