"""Starts, monitors and completes a batch of moves. Every step is safe to retry after a failure."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.elections import elect_leaders
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.reassignments import Results, alter_reassignments
from ottla.operations.mover.fetching import Assignment, fetch_assignments
from ottla.operations.planner.layout import Move, PlanningError
from ottla.overview.brokers import call_each
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_DEVIATIONS_MAX: Final = 10
"""A move counts as cancelled once it has been neither running nor complete for this many consecutive
polls."""


class CopyProgress(NamedTuple):
    """The progress of a batch's unfinished moves."""

    bytes_left: int
    silent_brokers: list[int]


class Batch:
    """A set of moves that run together.

    `unfinished` shrinks as moves complete or their topics are deleted.
    """

    def __init__(self, cluster: Cluster, moves: Sequence[Move]) -> None:
        self._cluster = cluster
        self.unfinished = list(moves)
        self._topic_ids: dict[TopicPartition, bytes] = {}
        """The topic id for each started move, used to detect a topic that is deleted and recreated."""
        self._deviations = 0

    async def start(self) -> None:
        """Start the moves, skipping any partition whose replicas have changed since planning."""
        current = await self._fetch()
        moves = self.unfinished = [
            move
            for move in self.unfinished
            if move.name in current
            and set(current[move.name].replicas) in (set(move.before), set(move.after))
        ]
        self._topic_ids = {move.name: current[move.name].topic_id for move in moves}

        # First cancel any running moves that are headed for other brokers. Otherwise their incomplete copies
        # would count as old replicas.
        redirected = [
            move for move in moves if set(current[move.name].moving_to or move.after) != set(move.after)
        ]
        await cancel_moves(self._cluster, redirected)
        _raise_first(await self._cluster.call(alter_reassignments({move.name: move.after for move in moves})))

    async def poll(self) -> None:
        """Update `unfinished`. Raises PlanningError if another client has cancelled or changed a move."""
        current = await self._fetch()
        self.unfinished = [
            move
            for move in self.unfinished
            if (assignment := current.get(move.name))
            and assignment.topic_id == self._topic_ids[move.name]
            and (assignment.moving_to or assignment.replicas != move.after)
        ]

        deviating = [move.name for move in self.unfinished if current[move.name].moving_to != move.after]
        self._deviations = self._deviations + 1 if deviating else 0
        if self._deviations >= _DEVIATIONS_MAX:
            self.unfinished = [move for move in self.unfinished if move.name not in deviating]
            raise PlanningError(f"Another command cancelled or changed the move of {deviating[0]}.")

    async def measure(self) -> CopyProgress:
        """Measure progress by comparing the new replicas' sizes with the planned sizes."""
        names = [move.name for move in self.unfinished]
        brokers = sorted({broker for move in self.unfinished for broker in (*move.before, *move.after)})
        results = await call_each(self._cluster, (describe_log_dirs(broker, names) for broker in brokers))
        responses = dict(zip(brokers, results, strict=True))

        sizes = {
            (broker, name): replica.size
            for broker, directories in responses.items()
            for directory in directories or ()
            for name, replica in directory.replicas.items()
        }

        bytes_left = sum(
            max(move.size - sizes.get((broker, move.name), 0), 0)
            for move in self.unfinished
            for broker in move.added
        )
        return CopyProgress(bytes_left, [broker for broker in brokers if responses[broker] is None])

    async def elect(self) -> None:
        """Elect the preferred leaders. If one is out of sync, the controller elects it later."""
        results = await self._cluster.call(elect_leaders(ElectionType.PREFERRED, list(self._topic_ids)))
        _raise_first(
            results, harmless=(ErrorCode.ELECTION_NOT_NEEDED, ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
        )

    async def _fetch(self) -> dict[TopicPartition, Assignment]:
        return await fetch_assignments(self._cluster, {move.name.topic for move in self.unfinished})


async def cancel_moves(cluster: Cluster, moves: Iterable[Move]) -> None:
    """Cancel any moves that are still running, which returns the partitions to their old replicas."""
    if targets := {move.name: None for move in moves}:
        results = await cluster.call(alter_reassignments(targets))
        _raise_first(results, harmless=(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,))


def _raise_first(results: Results, harmless: Collection[ErrorCode] = ()) -> None:
    for name, error in results.items():
        if error is not None and error.code not in (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, *harmless):
            raise ApiError(error.code, f"{name}: {error}")
