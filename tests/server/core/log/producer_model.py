"""Generates random log histories, checking the log after each event against an independent replay of all its
batches."""

from dataclasses import dataclass, field
from random import Random
from typing import Literal, NamedTuple

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import set_base_offset, set_leader_epoch
from ottla.protocol.records.control import build_end_transaction
from tests.server.core.log.a_log import (
    DAY_MS,
    START_MS,
    a_batch,
    a_log,
    an_idempotent_batch,
    at,
    check_expiry,
    opened,
)
from tests.server.core.log.memory_disk import MemoryDisk
from tests.support.seeded import must

PRODUCERS = "producers match the replay, and only idle ones without a transaction may be missing"
STABLE_OFFSET = "the last stable offset matches the replay"
ABORTS = "a fetch gets the aborted transactions of the replay"

_NONE = -1
_TRANSACTIONAL_PRODUCERS = (1, 2)
_IDEMPOTENT_PRODUCER = 3
_INDEX_INTERVAL_BYTES = 200


class _Batch(NamedTuple):
    """A batch with one record. Its offset is its position in the history's list."""

    kind: Literal["data", "commit", "abort"] = "data"
    producer: int = _NONE
    epoch: int = _NONE
    sequence: int = _NONE

    def encode(self, offset: int, ms: int) -> bytearray:
        if self.kind != "data":
            data = build_end_transaction(
                self.kind == "commit",
                producer_id=self.producer,
                producer_epoch=self.epoch,
                coordinator_epoch=0,
                timestamp=START_MS + ms,
            )
        elif self.producer == _NONE:
            data = a_batch(b"x", ms=ms)
        else:
            data = an_idempotent_batch(
                b"x",
                producer=self.producer,
                epoch=self.epoch,
                sequence=self.sequence,
                transactional=self.producer in _TRANSACTIONAL_PRODUCERS,
                ms=ms,
            )
        set_base_offset(data, offset)
        set_leader_epoch(data, 0)
        return data


class _Producer(NamedTuple):
    epoch: int = 0
    last_sequence: int = _NONE
    transaction_start: int = _NONE


class _Transaction(NamedTuple):
    producer: int
    start: int
    marker: int
    is_aborted: bool


@dataclass
class _Replay:
    producers: dict[int, _Producer] = field(default_factory=dict)
    completed: list[_Transaction] = field(default_factory=list)

    def unstable_offsets(self, replicated_end: int) -> list[int]:
        ongoing = [start for *_, start in self.producers.values() if start != _NONE]
        return ongoing + [done.start for done in self.completed if done.marker >= replicated_end]


def _replay(batches: list[_Batch]) -> _Replay:
    replay = _Replay()
    for offset, batch in enumerate(batches):
        epoch, sequence, start = replay.producers.get(batch.producer, _Producer())
        if batch.kind != "data":
            replay.completed.append(_Transaction(batch.producer, start, offset, batch.kind == "abort"))
            sequence = sequence if batch.epoch == epoch else _NONE
            replay.producers[batch.producer] = _Producer(batch.epoch, sequence)
        elif batch.producer != _NONE:
            if start == _NONE and batch.producer in _TRANSACTIONAL_PRODUCERS:
                start = offset
            replay.producers[batch.producer] = _Producer(batch.epoch, batch.sequence, start)
    return replay


class History:
    """A follower's log, and the list of batches that it should contain."""

    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._disk = MemoryDisk()
        self._log = a_log(self._disk, index_interval_bytes=_INDEX_INTERVAL_BYTES)
        self._batches: list[_Batch] = []
        self._ms = 0
        self._high_watermark = 0
        self._expired_end = 0
        """The batches below this offset are old enough for their producers to expire."""
        self._restarted_end = 0
        """The log end at the last restart. As in Kafka, snapshots lack the unreplicated transactions."""

    def run(self, events: int = 60) -> None:
        """Apply random events. Raises Violation if the log differs from the replay."""
        weights = {
            self._append: 8,
            self._truncate: 3,
            self._replicate: 3,
            self._checkpoint: 3,
            self._start_over: 0.2,
            self._roll: 1,
            self._restart: 1,
            self._expire_producers: 2,
        }
        for event in self._random.choices(list(weights), list(weights.values()), k=events):
            event()
            self._disk.run_later()

            replay = _replay(self._batches)
            self._check_producers(replay)
            self._check_last_stable_offset(replay)
            self._check_aborted_transactions(replay)

    def _append(self) -> None:
        data = bytearray()
        for _ in range(self._random.choice([1, 1, 2, 12])):
            batch = self._next_batch()
            data += batch.encode(len(self._batches), self._ms)
            self._batches.append(batch)
        self._log.append_as_follower(data, LeaderEpoch(0), at(self._ms))

    def _next_batch(self) -> _Batch:
        random = self._random
        producer = random.choice([_NONE, _IDEMPOTENT_PRODUCER, *_TRANSACTIONAL_PRODUCERS])
        if producer == _NONE:
            return _Batch()

        epoch, sequence, start = _replay(self._batches).producers.get(producer, _Producer())
        bumps_epoch = random.random() < 0.3
        if start != _NONE and random.random() < 0.7:
            return _Batch("commit" if random.random() < 0.5 else "abort", producer, epoch + bumps_epoch)
        if start == _NONE and bumps_epoch:
            return _Batch("data", producer, epoch + 1, 0)
        return _Batch("data", producer, epoch, sequence + 1)

    def _truncate(self) -> None:
        is_unclean = self._random.random() < 0.2
        offset = self._random.randint(0 if is_unclean else self._high_watermark, len(self._batches))
        self._log.truncate_to(Offset(offset), at(self._ms))
        self._drop_batches(offset)

    def _start_over(self) -> None:
        self._log.truncate_fully_and_start_at(Offset(0), at(self._ms))
        self._drop_batches(0)

    def _drop_batches(self, offset: int) -> None:
        del self._batches[offset:]
        self._high_watermark = min(self._high_watermark, offset)
        self._expired_end = min(self._expired_end, offset)
        self._restarted_end = min(self._restarted_end, offset)

    def _replicate(self) -> None:
        self._high_watermark = self._random.randint(self._high_watermark, len(self._batches))

    def _checkpoint(self) -> None:
        self._log.checkpoint_producers(Offset(self._high_watermark))

    def _roll(self) -> None:
        self._log.roll(at(self._ms))

    def _restart(self) -> None:
        is_clean = self._random.random() < 0.5
        if is_clean:
            self._log.close(at(self._ms))

        self._log, _ = opened(
            self._disk,
            clean=is_clean,
            recovery_point=self._log.recovery_point,
            high_watermark=self._random.randint(0, self._high_watermark),
            now=at(self._ms),
            index_interval_bytes=_INDEX_INTERVAL_BYTES,
        )
        self._restarted_end = len(self._batches)

    def _expire_producers(self) -> None:
        check_expiry(self._log, self._ms)
        self._ms += DAY_MS
        check_expiry(self._log, self._ms)
        self._expired_end = len(self._batches)

    def _check_producers(self, replay: _Replay) -> None:
        actual = {
            entry.producer_id: _Producer(entry.epoch, entry.last_sequence, entry.transaction_start)
            for entry in self._log.producers()
        }
        recent = {batch.producer for batch in self._batches[self._expired_end :]}
        expected = {
            producer_id: producer
            for producer_id, producer in replay.producers.items()
            if producer_id in actual or producer_id in recent or producer.transaction_start != _NONE
        }
        must(actual == expected, PRODUCERS, actual, expected)

    def _check_last_stable_offset(self, replay: _Replay) -> None:
        committed = self._high_watermark
        exact = min([committed, *replay.unstable_offsets(committed)])
        highest = min([committed, *replay.unstable_offsets(max(committed, self._restarted_end))])
        actual = self._log.last_stable_offset(Offset(committed))
        must(exact <= actual <= highest, STABLE_OFFSET, actual, exact)

    def _check_aborted_transactions(self, replay: _Replay) -> None:
        start = self._random.randint(0, len(self._batches))
        end = start + self._random.randint(1, 10)
        expected = [
            (done.producer, done.start)
            for done in replay.completed
            if done.is_aborted and done.marker >= start and done.start < end
        ]
        actual = self._log.aborted_transactions(Offset(start), Offset(end))
        must(actual == expected, ABORTS, actual, expected)
