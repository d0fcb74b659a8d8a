"""Programs for the Java clients (`Sequences.java`), with the result that the application must see at each
step.

A program has its own topic, group and transactional id. Its clients are a transactional producer, a plain
producer, a consumer with `read_committed` and an admin client. Results contain no offsets, because these
depend on whether the records of an aborted transaction were sent.
"""

from collections.abc import Callable
from itertools import count
from random import Random
from typing import NamedTuple

_BROKERS = (1, 2, 3)
_PARTITIONS_MAX = 6
_Weights = dict[Callable[[], None], float]
"""Functions that append steps, and how often each is chosen."""


class Step(NamedTuple):
    """A call of a client, and what the application sees."""

    command: str
    result: str = "done"


class _Record(NamedTuple):
    partition: int
    value: str
    """The first letter names the producer: `p` for plain, `t` for transactional."""


class _Position(NamedTuple):
    """Where a read ended."""

    record_count: int
    markers: tuple[_Record, ...]


class Program:
    """A list of steps. Each method appends steps, and predicts their results."""

    def __init__(self, name: str, partition_count: int = 3) -> None:
        self.name = name
        self.partition_count = partition_count
        self.steps = [Step(f"create {partition_count}")]
        self._numbers = count()
        self._visible: list[_Record] = []
        self._deleted_count = 0
        self._position = self._committed = _Position(0, ())
        self._pending_records: list[_Record] = []
        self._pending_position: _Position | None = None

    def write(self, partition: int) -> None:
        """Send a record with the plain producer, without waiting."""
        self._visible.append(self._produce("write", partition, "p"))

    def begin(self) -> None:
        self._pending_records = []
        self._pending_position = None
        self.steps.append(Step("begin"))

    def send(self, partition: int) -> None:
        """Send a record in the transaction, without waiting."""
        self._pending_records.append(self._produce("send", partition, "t"))

    def flush(self) -> None:
        self.steps.append(Step("flush"))

    def send_offsets(self) -> None:
        """Add the consumer's positions to the transaction."""
        self._pending_position = self._position
        self.steps.append(Step("send-offsets"))

    def commit(self) -> None:
        self._visible += self._pending_records
        self._committed = self._pending_position or self._committed
        self.steps.append(Step("commit"))

    def abort(self) -> None:
        self.steps.append(Step("abort"))

    def replace_producer(self) -> None:
        """Start a producer with the same transactional id. The old one then fails to commit."""
        self.send(0)
        self.flush()
        self.steps.append(Step("replace-producer", "ProducerFencedException"))

    def subscribe(self, protocol: str) -> None:
        """Replace the consumer, and read from the committed offsets."""
        self._position = self._committed
        self.steps.append(Step(f"subscribe {protocol}"))
        self.read()

    def read(self) -> None:
        """Write a marker to each partition, and consume up to the markers. No transaction may be open."""
        marker = f"p{next(self._numbers)}"
        markers = tuple(_Record(partition, marker) for partition in range(self.partition_count))
        self._visible += markers
        unread = self._visible[max(self._position.record_count, self._deleted_count) :]
        unread.sort(key=lambda record: (record.partition, record.value[0]))
        self._position = _Position(len(self._visible), markers)
        self.steps.append(Step(f"read {marker}", _shown(*unread)))

    def commit_offsets(self) -> None:
        self._committed = self._position
        self.steps.append(Step("commit-offsets"))

    def list_offsets(self) -> None:
        """List the group's stable offsets. Each has the marker of its read as metadata."""
        self.steps.append(Step("list-offsets", _shown(*self._committed.markers)))

    def add_partition(self) -> None:
        """Add a partition, and read until the consumer owns it."""
        self.partition_count += 1
        self.steps.append(Step("add-partition"))
        self.read()

    def delete_records(self) -> None:
        """Delete the records that the consumer has read."""
        self._deleted_count = self._position.record_count
        self.steps.append(Step("delete-records"))

    def move_leader(self, partition: int, replicas: list[int]) -> None:
        """Reorder the replicas, and elect the first one."""
        self.steps.append(Step(f"move-leader {partition} {','.join(map(str, replicas))}"))

    def _produce(self, command: str, partition: int, producer: str) -> _Record:
        record = _Record(partition, f"{producer}{next(self._numbers)}")
        self.steps.append(Step(f"{command} {partition} {record.value}"))
        return record


def _shown(*records: _Record) -> str:
    return " ".join(f"{partition}:{value}" for partition, value in records)


def aborts_and_commits_in_turns(name: str, turns: int = 20) -> Program:
    """Return a program whose aborts often reach the coordinator before the last commit has its markers."""
    program = Program(name)
    for turn in range(turns):
        for end in (program.abort, program.commit):
            program.begin()
            program.send(turn % program.partition_count)
            end()
    program.subscribe("classic")
    return program


def random_program(seed: int, length: int) -> Program:
    """Return a program with at least `length` steps. The seed also selects the group protocol."""
    random, program = Random(seed), Program(f"seed-{seed}")
    protocol = ("classic", "consumer")[seed % 2]
    weights: _Weights = {
        lambda: _add_transaction(program, random): 12,
        lambda: _add_independent_step(program, random): 3,
        lambda: program.subscribe(protocol): 1,
        program.read: 3,
        program.commit_offsets: 1,
        program.list_offsets: 2,
        lambda: program.add_partition() if program.partition_count < _PARTITIONS_MAX else None: 0.3,
    }
    program.subscribe(protocol)
    while len(program.steps) < length:
        random.choices(list(weights), list(weights.values()))[0]()
    program.list_offsets()
    program.subscribe(protocol)
    return program


def _add_transaction(program: Program, random: Random) -> None:
    weights: _Weights = {
        lambda: program.send(random.randrange(program.partition_count)): 8,
        lambda: _add_independent_step(program, random): 2,
        program.send_offsets: 2,
        program.flush: 1,
    }
    program.begin()
    for add in random.choices(list(weights), list(weights.values()), k=random.randrange(5)):
        add()
    random.choices([program.commit, program.abort, program.replace_producer], [10, 8, 1])[0]()


def _add_independent_step(program: Program, random: Random) -> None:
    """Add a step that is possible inside and outside of a transaction."""
    partition = random.randrange(program.partition_count)
    weights: _Weights = {
        lambda: program.write(partition): 6,
        lambda: program.move_leader(partition, random.sample(_BROKERS, len(_BROKERS))): 2,
        program.delete_records: 1,
    }
    random.choices(list(weights), list(weights.values()))[0]()
