"""Loads the offsets that an application stores in its own database."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from ottla.client.configuring.arguments import check_argument, check_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.dead_letters import format_safe_error
from ottla.client.consuming.processing.earlier_letters import EarlierLetters
from ottla.client.consuming.processing_state import ProcessingState
from ottla.client.consuming.record_queue import Positions
from ottla.client.consuming.user_code import as_async, call_handler
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.failure_policy import NOT_FAILED, Action, FailurePolicy
from ottla.client.core.stored_offset import Offsets, check_cluster, stored_offsets_of
from ottla.protocol.ids import TopicPartition

OffsetLoader = Callable[[Sequence[TopicPartition]], Offsets | Awaitable[Offsets]]
_ADVICE: Final = "The stored_offsets function must return (offset, cluster id) pairs."


async def load_positions(
    load: OffsetLoader,
    cluster: Cluster,
    state: ProcessingState,
    letters: EarlierLetters,
    partitions: Sequence[TopicPartition],
) -> Positions:
    """Return the stored positions. Raises ClusterRestored, and any non-outage error from `load`."""
    while not cluster.view.nodes:  # the cluster id is not known yet
        with suppress(CallTimedOut):
            await cluster.refresh([])

    loaded = await _load(load, state, partitions)
    stored = stored_offsets_of(
        {partition: loaded[partition] for partition in partitions if partition in loaded}
    )
    check_offsets({partition: offset for partition, (offset, _) in stored.items()})
    check_cluster(stored, cluster.view.cluster_id or "", _ADVICE)

    letters.set_start_offsets(
        dict.fromkeys(partitions, 0) | {partition: offset for partition, (offset, _) in stored.items()}
    )
    return {partition: CommittedOffset(offset) for partition, (offset, _) in stored.items()}


async def _load(load: OffsetLoader, state: ProcessingState, partitions: Sequence[TopicPartition]) -> Offsets:
    """Call `load`, retrying for as long as an outage lasts."""
    policy = FailurePolicy(retry_delays_ms=())
    decision = NOT_FAILED
    while True:
        try:
            with state.calling("The stored_offsets function"):
                offsets: Offsets = await call_handler(as_async(load, threads=None), partitions)
            break
        except Exception as error:
            decision = policy.decide(error, decision)
            state.report(load_positions, "Loading the stored offsets", error, decision)
            if decision.action is Action.GIVE_UP:
                raise
            state.start_problem = f"The stored offsets can't be loaded: {format_safe_error(error)}"
        await asyncio.sleep(decision.delay_ms / 1000)

    state.start_problem = ""
    state.end_outage(load_positions)
    check_argument("The result of stored_offsets", offsets, Mapping[tuple[str, int], int | tuple[int, str]])
    return offsets
