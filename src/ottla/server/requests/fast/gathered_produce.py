"""Combines produce requests from several connections into one write, if they arrive together.

The requests must arrive in the same event-loop iteration, and each must be a repeat of the previous request
on its connection (`repeated_produce.py`). With eight producers writing to one partition, combining their
requests cuts the cost by a fifth.
"""

from collections import defaultdict
from collections.abc import Sequence

from ottla.protocol.records.batch import NO_TIMESTAMP
from ottla.server.core.state_machine.now import Now
from ottla.server.network.connection import Connection
from ottla.server.network.loop_batch import BUDGET_S
from ottla.server.network.receive_buffers import SIZE_BYTES
from ottla.server.requests.fast.repeated_produce import RUN_MAX, Repeat, RepeatedProduce, append_run
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partition import Partition

_Gathered = tuple[Connection, RepeatedProduce, Repeat]


def append_gathered(clock: Clock, connections: Sequence[Connection]) -> None:
    """Append the gathered requests that can take the fast path within the time budget.

    The remaining requests are left for their connections to handle.
    """
    by_partition: dict[Partition, list[_Gathered]] = defaultdict(list)
    for connection in connections:
        repeated = connection.repeated
        data = connection.gathered
        if not isinstance(repeated, RepeatedProduce) or data is None:
            continue  # the session has since expired, or the client now has a quota
        repeat = repeated.repeat(data, 0)
        if repeat is not None and repeat[2] == len(data):
            by_partition[repeated.partition].append((connection, repeated, repeat))

    started_s = clock.mono_s()
    now = clock.now_at(started_s)
    for partition, gathered in by_partition.items():
        for start in range(0, len(gathered), RUN_MAX):
            if clock.mono_s() > started_s + BUDGET_S:
                return
            run = gathered[start : start + RUN_MAX]
            try:
                _append(partition, run, now, started_s)
            except Exception as fault:  # noqa: BLE001  # a bug must not take down the whole node
                for connection, _, _ in run:
                    if connection.gathered is not None:  # None once it has its response
                        connection.fail(fault)


def _append(partition: Partition, gathered: list[_Gathered], now: Now, started_s: float) -> None:
    if len(gathered) == 1:
        ((connection, repeated, repeat),) = gathered
        end, response = repeated.append(0, repeat, now, started_s)
        if end:
            connection.respond_to_gathered(response)
        return

    required_acks = min(repeated.acks for _, repeated, _ in gathered)  # use the strictest setting
    offsets = append_run(partition, [repeat for _, _, repeat in gathered], now, required_acks)
    last = partition.log.log_end_offset - 1

    for (connection, repeated, (correlation, _, end)), first in zip(gathered, offsets, strict=False):
        response = repeated.response(correlation, first, last, NO_TIMESTAMP, now, end - SIZE_BYTES, started_s)
        connection.respond_to_gathered(response)
