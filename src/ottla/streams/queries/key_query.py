"""Single-key queries, which are served by a replica of the key's partition."""

from collections.abc import Sequence
from typing import Any, Literal, NamedTuple

from ottla.client.producing.deliveries import RecordMetadata
from ottla.client.serdes.serde import Serde
from ottla.streams.queries.errors import Unavailable
from ottla.streams.queries.positions import Position
from ottla.streams.queries.replicas import Replica
from ottla.streams.queries.views import StoreView
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.key_value import log_nothing
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.window_keys import SessionSerde, Windowed, WindowSerde
from ottla.streams.topology.graph import Topology


class Result(NamedTuple):
    """The result of a query."""

    value: Any
    """The key's value, or None if the key is missing. For window and version queries, this is a list."""
    position: Position


class KeyQuery(NamedTuple):
    """A query for a key's value, or for its windows or versions in a time range."""

    store: str
    key: Any
    kind: Literal["value", "windows", "versions"] = "value"
    as_of_ms: int | None = None
    from_ms: int = 0
    to_ms: int = TIME_MAX
    after: Sequence[RecordMetadata] = ()
    """Records that the table must have processed.

    A replica waits only for the records in its own partition.
    """
    partition: int | None = None
    """If set, only this partition is read."""
    allow_stale: bool = False
    """Whether a standby replica may answer (KIP-535)."""

    def key_in(self, format_: Serde[Any]) -> Any:
        """Return the key as `format_` expects it: without its window, unless the serde encodes windows."""
        has_window = isinstance(format_, WindowSerde | SessionSerde)
        return self.key.key if isinstance(self.key, Windowed) and not has_window else self.key

    def validate_and_get_serdes(self, topology: Topology) -> tuple[Serde[Any], Serde[Any]]:
        """Validate the query, and return the store's serdes.

        Raises ValueError or TypeError if the query is not valid for this kind of store.
        """
        empty = topology.stores[self.store].create(MemoryStorage(), log_nothing)
        self._read(StoreView(lambda: [Replica(empty, None, {})], topology, self.store, self.as_of_ms))
        if self.partition is not None and (not isinstance(self.partition, int) or self.partition < 0):
            raise ValueError(f"partition={self.partition!r} is not a partition number.")
        formats: tuple[Serde[Any], Serde[Any]] = empty.formats
        return formats

    def answer(self, topology: Topology, replica: Replica) -> Result:
        """Read a replica. Raises Unavailable if it has not processed the records in `after`."""
        for record in self.after:
            if replica.has_partition(record.partition) and not replica.has_processed(record):
                topic, partition, offset = record
                raise Unavailable(f"{self.store} has not processed offset {offset} of {topic}-{partition}.")
        view = StoreView[Any, Any](lambda: [replica], topology, self.store, self.as_of_ms)
        return Result(self._read(view), view.position)

    def has_key(self, result: Result) -> bool:
        return result.value is not None if self.kind == "value" else bool(result.value)

    def _read(self, view: StoreView[Any, Any]) -> Any:
        match self.kind:
            case "value":
                return view.get(self.key)
            case "windows":
                return view.windows(self.key, from_ms=self.from_ms, to_ms=self.to_ms)
            case "versions":
                return view.versions(self.key, from_ms=self.from_ms, to_ms=self.to_ms)
