"""Access to a table's values, which are either read from a store or computed from another table."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple, Protocol

from ottla.streams.state.stores.key_value import Timestamped
from ottla.streams.state.stores.pending import PendingStore
from ottla.streams.topology.graph import Processor, Store, Topology
from ottla.streams.topology.user_function import UserFunction

ValueGetter = Callable[..., Timestamped[Any] | None]
"""Returns a key's current value. For a versioned table, an optional second argument gives the time in
milliseconds."""


class StoreLookup(Protocol):
    """The part of `ProcessorContext` that reading a table needs."""

    def store(self, name: str) -> Any: ...


class TaskStores(NamedTuple):
    """A `StoreLookup` for all of a task's stores."""

    stores: Mapping[str, Any]

    def store(self, name: str) -> Any:
        return self.stores[name]


class Values(Protocol):
    """The interface through which later steps read a table's values."""

    sends_old: bool
    """Whether the table's changes include the old value."""

    @property
    def is_versioned(self) -> bool:
        """Whether the table also keeps each key's earlier values (KIP-914)."""

    @property
    def store(self) -> str | None:
        """The name of the store, if the table has one of its own."""

    def require_stores(self) -> tuple[str, ...]:
        """Return the stores that `getter` needs, creating any that don't exist yet."""

    def old_value_stores(self) -> tuple[str, ...]:
        """Return the stores that supply the old values in the table's changes, creating any if needed."""

    def getter(self, context: StoreLookup) -> ValueGetter: ...

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        """Ask the table to include the old value in each change, and return whether it will.

        With `if_stored`, the table includes old values only if it already has a store.
        """

    def add_regrouping(self, step: str) -> None:
        """Name a `group_by` step, which must also learn of changes that the table skips as empty.

        A table with a store skips only what its store confirms, so it can ignore this.
        """


class StoredValues:
    """The values of a table that has its own store."""

    is_versioned = False

    def __init__(self, store: str) -> None:
        self.store = store
        self.sends_old = False

    def require_stores(self) -> tuple[str, ...]:
        return (self.store,)

    def old_value_stores(self) -> tuple[str, ...]:
        return (self.store,)

    def getter(self, context: StoreLookup) -> ValueGetter:
        get: ValueGetter = context.store(self.store).get
        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        self.sends_old = True
        return True

    def add_regrouping(self, step: str) -> None:
        """Do nothing, because the table has a store."""


class SourceValues:
    """The values of a table read from a topic, which has a store only if a later step needs one."""

    def __init__(self, topology: Topology, step: Processor, store: Store) -> None:
        self._topology = topology
        self._step = step
        self._store = store
        self.sends_old = False
        self.is_versioned = store.history_ms is not None
        self.store: str | None = None

    def require_stores(self) -> tuple[str, ...]:
        if self.store is None:
            self.store = self._store.name
            self._topology.add_store(self._store)
            self._topology.table_inputs[self.store] = self._topology.inputs(self._step.name)
            self._step.stores = (self.store,)
            if not self.is_versioned:
                self._topology.table_serdes[self._step.name] = self._store.serdes
        return (self.store,)

    def old_value_stores(self) -> tuple[str, ...]:
        return self.require_stores()

    def getter(self, context: StoreLookup) -> ValueGetter:
        get: ValueGetter = context.store(self._store.name).get
        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        if if_stored and self.store is None:
            return False
        self.require_stores()
        self.sends_old = True
        return True

    def add_regrouping(self, step: str) -> None:
        """Do nothing, because the table has a store."""


class ComputedValues:
    """Values that a function computes from another table. If the result is None, the key is omitted."""

    def __init__(self, parent: Values, function: UserFunction) -> None:
        self._parent = parent
        self.is_versioned = parent.is_versioned
        self._function, self._takes_key = function
        self.store: str | None = None
        self.sends_old = False
        self.regroupings: list[str] = []
        """The steps that were passed to `add_regrouping`."""

    def require_stores(self) -> tuple[str, ...]:
        return self._parent.require_stores()

    def old_value_stores(self) -> tuple[str, ...]:
        return self._parent.old_value_stores()

    def getter(self, context: StoreLookup) -> ValueGetter:
        return partial(self._get, self._parent.getter(context))

    def _get(self, get_from_parent: ValueGetter, *key_and_time: Any) -> Timestamped[Any] | None:
        found = get_from_parent(*key_and_time)
        if found is None:
            return None
        value = (
            self._function(key_and_time[0], found.value) if self._takes_key else self._function(found.value)
        )
        return None if value is None else Timestamped(value, found.timestamp)

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        self.sends_old = self._parent.require_old_values(if_stored=if_stored) or self.sends_old
        return self.sends_old

    def add_regrouping(self, step: str) -> None:
        self.regroupings.append(step)
        self._parent.add_regrouping(step)


class SuppressedValues:
    """A table's values after `suppress`, which are the values that were last forwarded.

    For example, suppose that the parent's value goes from 1 to 2. While the `pending` store holds that change
    back, this table's value is still 1. A key without a pending change has the parent's value.
    """

    is_versioned = False

    def __init__(self, parent: Values, pending: str, *, is_final: bool) -> None:
        """With `is_final`, each key is emitted only once, so the parent needn't send old values."""
        self._parent = parent
        self._pending = pending
        self.store = None
        self.sends_old = True
        if not is_final:
            parent.require_old_values()

    def require_stores(self) -> tuple[str, ...]:
        return (self._pending, *self._parent.require_stores())

    def old_value_stores(self) -> tuple[str, ...]:
        return (self._pending, *self._parent.old_value_stores())

    def getter(self, context: StoreLookup) -> ValueGetter:
        pending: PendingStore[Any, Any] = context.store(self._pending)
        get_from_parent = self._parent.getter(context)

        def get(key: Any) -> Timestamped[Any] | None:
            change = pending.get(key)
            if change is None:
                return get_from_parent(key)
            if change.old is None:  # the key's first value is still held back
                return None
            _, value_serde = pending.serdes
            # The timestamp isn't stored.
            return Timestamped(value_serde.deserialize(change.old), timestamp=-1)

        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        return True

    def add_regrouping(self, step: str) -> None:
        self._parent.add_regrouping(step)
