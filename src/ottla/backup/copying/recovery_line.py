"""Decides which committed transactions a restore point must roll back. This module is pure.

End offsets can't all be read at the same instant. A copy may therefore contain only some of a transaction's
markers. It may also contain a transaction that read another transaction's output, without containing that
other transaction.

We cut each producer's history at a *boundary* between two of its transactions. A boundary is represented by
the set of commit markers that follow it. Markers don't name their transaction, but two things reveal a
boundary:

- A `Sample` of end offsets that was read while the producer wasn't committing. A sample taken during a commit
  could fall between two markers of the same transaction.
- With KIP-890, each commit has its own epoch, so there is a boundary before each commit.

Invariants:

- A transaction is either kept in all of its partitions or rolled back in all of them.
- A kept transaction never depends on the records or group offsets of one that is rolled back.
- If the known boundaries can't satisfy both rules, this attempt doesn't produce a restore point.

Each producer starts at its latest boundary, and moves back for as long as it breaks the second rule. This is
rollback propagation, from Elnozahy et al., "A Survey of Rollback-Recovery Protocols in Message-Passing
Systems" (2002).

For example, T1 wrote to partitions A and B, but the copy contains only A's marker, so we roll T1 back. T2
read T1's records from A, so we roll it back too, even though all of its markers were copied.

Rolling back only incomplete transactions would keep T2's results. After a restore, T1 would run again, and
its output would be processed a second time.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition

Offsets = Mapping[TopicPartition, int]
GroupOffsets = dict[tuple[str, TopicPartition], int]


class Sample(NamedTuple):
    """End offsets of data partitions, read strictly between two readings of `__transaction_state`."""

    states_before: Offsets
    ends: Offsets
    states_after: Offsets


@dataclass(slots=True)
class Commit:
    """The offsets in `__transaction_state` between which a transaction's commit markers were written."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    partition: TopicPartition
    prepared_at: int
    has_own_epoch: bool = False
    completed_at: int | None = None

    def overlaps(self, sample: Sample) -> bool:
        return self.prepared_at < sample.states_after[self.partition] and (
            self.completed_at is None or self.completed_at >= sample.states_before[self.partition]
        )


@dataclass(slots=True, eq=False)
class Marker:
    """A commit marker at `offset`, for a transaction that started at `first_offset` in that partition."""

    producer: ProducerIdAndEpoch
    partition: TopicPartition
    first_offset: int
    offset: int
    consumed: GroupOffsets
    """The group offsets that this marker commits."""
    has_unknown_offsets: bool = False
    """Whether the marker also commits offsets that were written before the window started."""

    def depends_on(self, other: "Marker") -> bool:
        """Return whether this transaction read `other`'s records or resumed from its offsets."""
        follows = other.partition == self.partition and other.offset < self.offset
        return any(
            (partition == other.partition and offset > other.first_offset)
            or (follows and (other.has_unknown_offsets or (group, partition) in other.consumed))
            for (group, partition), offset in self.consumed.items()
        )


def markers_to_roll_back(
    markers: Sequence[Marker], commits: Sequence[Commit], samples: Sequence[Sample]
) -> set[Marker] | None:
    """Return the markers to roll back, or None if the samples reveal too few boundaries.

    A transaction whose commit was decided before the first sample is never rolled back.

    Args:
        markers: Every commit marker in a window that starts before the first sample and ends after the last.
        commits: Every commit that was in progress during that window, in log order.
    """
    # A transactional id is assigned a new producer id when it runs out of epochs.
    names = {commit.producer.id: commit.transactional_id for commit in commits}
    producers: dict[str | int, tuple[list[Marker], list[Commit]]] = {}
    for marker in markers:
        producers.setdefault(names.get(marker.producer.id, marker.producer.id), ([], []))[0].append(marker)
    for commit in commits:
        producers.setdefault(commit.transactional_id, ([], []))[1].append(commit)

    boundaries = {
        name: sorted(set(_boundaries(own_markers, own_commits, samples)), key=len, reverse=True)
        for name, (own_markers, own_commits) in producers.items()
    }

    while all(boundaries.values()):
        rolled_back = {marker for remaining in boundaries.values() for marker in remaining[-1]}
        dependents = {
            name
            for name, (own_markers, _) in producers.items()
            for marker in own_markers
            if marker.consumed and marker not in rolled_back and any(map(marker.depends_on, rolled_back))
        }
        if not dependents:
            return rolled_back
        for name in dependents:
            boundaries[name].pop()
    return None


def _boundaries(
    markers: list[Marker], commits: list[Commit], samples: Sequence[Sample]
) -> Iterator[frozenset[Marker]]:
    """Yield one producer's known boundaries."""
    partitions = {marker.partition for marker in markers}
    for sample in samples:
        if partitions <= sample.ends.keys() and not any(commit.overlaps(sample) for commit in commits):
            yield frozenset(marker for marker in markers if marker.offset >= sample.ends[marker.partition])

    id_order = {commit.producer.id: index for index, commit in enumerate(commits)}

    def order(producer: ProducerIdAndEpoch) -> tuple[int, int]:
        return id_order[producer.id], producer.epoch

    for commit in commits:
        if commit.has_own_epoch and commit.prepared_at >= samples[0].states_before[commit.partition]:
            yield frozenset(marker for marker in markers if order(marker.producer) >= order(commit.producer))
