"""Executes a plan one batch at a time, waiting whenever brokers or controllers are unavailable."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final, NamedTuple, TypeVar

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import unregister_broker
from ottla.operations.mover.batch import Batch, cancel_moves
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.mover.throttle import Throttle
from ottla.operations.planner.batches import batches
from ottla.operations.planner.layout import BrokerDown, Goal, Layout, Move
from ottla.operations.planner.plan import plan_moves
from ottla.overview.phrases import join_truncated, join_with_and
from ottla.protocol.errors import ApiError, ErrorCode

Result = TypeVar("Result")
_BATCH_S: Final = 15
"""How long a batch should take to copy at the throttled rate, unless a single partition takes longer."""
_STALLED_S: Final = 20
"""How long a move can go without progress before it counts as stalled. A throttled replica can pause for the
11 s window over which brokers measure the rate."""
_RETRY_S: Final = 1.0
_OUTAGES: Final = (ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT)


class MoveProgress(NamedTuple):
    """The progress of a reassignment. The totals grow if newly created topics also need to be moved."""

    moves: int = 0
    moves_done: int = 0
    bytes: int = 0
    bytes_done: int = 0


class Mover:
    """Moves replicas at `bytes_per_s` per broker. `on_notice` receives messages for the operator."""

    def __init__(
        self,
        cluster: Cluster,
        bytes_per_s: int,
        on_progress: Callable[[MoveProgress], None] = lambda progress: None,
        on_notice: Callable[[str], None] = lambda notice: None,
    ) -> None:
        self._cluster = cluster
        self._bytes_per_s = bytes_per_s
        self._on_progress = on_progress
        self._on_notice = on_notice
        self._throttle = Throttle(cluster)
        self._batch = Batch(cluster, [])
        self._progress = MoveProgress()

    @property
    def unfinished(self) -> list[Move]:
        """The moves that may still be running."""
        return self._batch.unfinished

    async def execute_plan(self, goal: Goal, moves: Sequence[Move]) -> None:
        """Execute the moves and unregister the leaving brokers. Raises PlanningError or ApiError.

        A leaving broker keeps receiving replicas for new topics until it is unregistered. We therefore rerun
        the planner until the brokers are unregistered and the planner finds nothing left to move.
        """
        await self._move(moves)
        while goal.leaving or goal.replication_factor:
            layout, moves = await self._retry(partial(self._plan_again, goal))
            registered = [
                id_ for id_, broker in layout.brokers.items() if id_ in goal.leaving and broker.is_registered
            ]
            if not moves and not registered:
                break

            if _can_spare(layout, goal.leaving, moves):
                for broker in registered:
                    await self._retry(partial(self._unregister, broker))
            await self._move(moves)

        await self._retry(self._throttle.remove)

    async def cancel(self, moves: Sequence[Move]) -> None:
        """Cancel running moves and remove the throttle. Raises ApiError or CallTimedOut."""
        try:
            await cancel_moves(self._cluster, moves)
        finally:
            await self._throttle.remove()

    async def _plan_again(self, goal: Goal) -> tuple[Layout, list[Move]]:
        layout = await fetch_layout(self._cluster)
        return layout, plan_moves(layout, goal._replace(balance=False))

    async def _unregister(self, broker: int) -> None:
        try:
            await self._cluster.call(unregister_broker(broker))
        except ApiError as error:
            if error.code is not ErrorCode.BROKER_ID_NOT_REGISTERED:  # an earlier attempt unregistered it
                raise

    async def _move(self, moves: Sequence[Move]) -> None:
        self._progress = self._progress._replace(
            moves=self._progress.moves + len(moves), bytes=self._progress.bytes + _bytes_of(moves)
        )

        for batch in batches(moves, self._bytes_per_s * _BATCH_S):
            if not await self._retry(partial(self._throttle.apply, batch, self._bytes_per_s)):
                self._on_notice("The cluster has a default replication throttle, so that rate will be used.")
            self._batch = Batch(self._cluster, batch)
            await self._retry(self._batch.start)

            self._progress = self._progress._replace(
                moves_done=self._progress.moves_done + len(batch),
                bytes_done=self._progress.bytes_done + _bytes_of(batch),
            )
            await self._wait_for_batch(self._progress)
            await self._retry(self._batch.elect)

    async def _wait_for_batch(self, at_end: MoveProgress) -> None:
        now_s = asyncio.get_running_loop().time
        last_progress = None
        changed_s = now_s()

        while self.unfinished:
            await self._retry(self._batch.poll)
            bytes_left, silent_brokers = await self._retry(self._batch.measure)
            progress = at_end._replace(
                moves_done=at_end.moves_done - len(self.unfinished), bytes_done=at_end.bytes_done - bytes_left
            )

            if progress != last_progress:
                self._on_progress(progress)
                last_progress = progress
                changed_s = now_s()
            elif now_s() - changed_s > _STALLED_S:
                reason = "If producers write faster than the throttle, run again with a higher --throttle."
                if silent_brokers:
                    reason = f"No response from broker {join_with_and(silent_brokers)}."
                self._on_notice(
                    f"Waiting for {join_truncated(move.name for move in self.unfinished)}. {reason}"
                )

    async def _retry(self, step: Callable[[], Awaitable[Result]]) -> Result:
        """Run a step, retrying for as long as an outage prevents it."""
        while True:
            try:
                return await step()
            except BrokerDown as error:
                self._on_notice(f"Waiting: {error}")
            except (CallTimedOut, ApiError) as error:
                if not isinstance(error, CallTimedOut) and error.code not in _OUTAGES:
                    raise
                self._on_notice("Waiting: the brokers or the controllers are not responding.")
            await asyncio.sleep(_RETRY_S)


def _bytes_of(moves: Sequence[Move]) -> int:
    return sum(move.bytes_to_copy for move in moves)


def _can_spare(layout: Layout, leaving: frozenset[int], moves: Sequence[Move]) -> bool:
    """Return whether the partitions that still have to move stay writable without the leaving brokers.

    Waiting for the brokers to be empty could take forever in a cluster where topics are constantly being
    created.
    """
    partitions = (layout.partitions[move.name] for move in moves)
    return all(len(set(partition.isr) - leaving) >= partition.min_isr for partition in partitions)
