"""The interface between the shared runtime and a coordinator type, such as the group coordinator."""

from collections.abc import Callable
from typing import Any, Generic, NamedTuple, Protocol, TypeVar

from ottla.protocol.ids import LeaderEpoch, ProducerIdAndEpoch
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.decision import Context, Event
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.machine_runner import Machine
from ottla.server.runtime.partitions.partition import Partition

Config = TypeVar("Config")
State = TypeVar("State")
SoftState = TypeVar("SoftState")
Record = TypeVar("Record")


class CoordinatorMachine(Machine[State, SoftState, Record], Protocol[State, SoftState, Record]):
    """A coordinator's pure core, together with the cluster metadata that its decisions need.

    The machine is stateless, so all partitions of the internal topic share one instance.
    """

    @property
    def overwriting_types(self) -> frozenset[int]:
        """The record types for which only the last record per key matters.

        Earlier records of these types may be skipped during loading.
        """

    def initial_state(self, offset: int) -> State:
        """Return the state before the first record, which is at `offset` or later."""

    def replay(
        self, state: State, key: bytes, value: bytes | None, offset: int, producer_id: int, time_ms: int
    ) -> State:
        """Apply a record that was written at `time_ms`.

        Raises IllegalReplay, UnsupportedVersion or ProtocolError.
        """

    def replay_marker(self, state: State, producer_id: int, offset: int, *, is_committed: bool) -> State:
        """Apply the marker that commits or aborts a producer's transaction."""

    def skip_to(self, state: State, offset: int) -> State:
        """Advance the state to `offset`, across a range of the log that contains no records."""

    def start(self, state: State, now: Now) -> Context[Record, SoftState]:
        """Return the initial soft state and timers, once the log has been loaded."""

    def encode(self, record: Record) -> tuple[bytes, bytes | None]:
        """Encode a record's key and value. The record must not be a `TransactionMarker`."""

    def producer_of(self, record: Record) -> ProducerIdAndEpoch:
        """Return the producer whose transaction the record belongs to, or NO_PRODUCER."""

    def is_larger(self, record: Record, size_max: int) -> bool:
        """Return whether a record might be too large for a batch."""


class Leadership(Protocol):
    """A coordinator's current term, as seen by the code that carries out its effects."""

    partition: Partition
    """The internal topic partition that the coordinator leads."""
    leader_epoch: LeaderEpoch

    @property
    def is_over(self) -> bool:
        """Whether another broker may have become the coordinator, in which case effects must stop."""

    def post(self, event: Event[Any]) -> None:
        """Report the result of an effect."""


class CoordinatorType(NamedTuple, Generic[Config, State, SoftState, Record]):
    """Describes one type of coordinator, and the internal topic that it runs on."""

    topic: str
    config: Config
    """The coordinator's settings, which request handlers read."""
    create_machine: Callable[[MetadataImage], CoordinatorMachine[State, SoftState, Record]]
    """Imports and creates the machine. It isn't called until the first election, to keep startup fast."""
    logger: str
    """Name of the logger that writes the machine's log lines."""
    compression: int
    """The compression codec for batches: 0 for none, 1 for gzip, 2 for snappy, 3 for lz4, 4 for zstd."""
    load_buffer_size: int
    """How many bytes to read at a time while loading a partition."""
    commit_timeout_ms: int
    """How long a response may wait for its records to be committed."""
    accepts_old_state: Callable[[object], bool] | None = None
    """Decides whether a command may read stale state while a new leader is unable to commit its log."""
    carry_out: Callable[[Any, Leadership], None] | None = None
    """Sends a decision's effects to other brokers. Only needed if the machine produces effects."""
    on_metadata_change: Callable[[MetadataDelta], Event[Any] | None] = lambda delta: None
    """Returns the event to process when the cluster metadata changes, or None."""
    ends_session: Callable[[object], bool] = lambda event: False
    """Decides whether a timer event expires a client's session. After a restore, such timers fire
    immediately."""
