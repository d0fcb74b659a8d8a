"""The values of tables. Only some tables have a store. Others compute their values from another table."""

from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from ottla.streams.state.key_value import Timestamped
from ottla.streams.state.pending import PendingStore
from ottla.streams.topology.graph import Processor, ProcessorContext, Store, Topology
from ottla.streams.topology.user_function import UserFunction

ValueGetter = Callable[..., Timestamped[Any] | None]
"""Returns the current value of a key. In a versioned table, a second argument is the time in ms."""


class Values(Protocol):
    """The values of a table."""

    sends_old: bool
    """Whether the changes of the table contain the old value."""

    @property
    def is_versioned(self) -> bool:
        """Whether the table also has earlier values of each key (KIP-914)."""

    @property
    def store(self) -> str | None:
        """The name of the store, if the table has one of its own."""

    def require_stores(self) -> tuple[str, ...]:
        """Return the stores that `getter` needs. Create them if a table has none yet."""

    def old_value_stores(self) -> tuple[str, ...]:
        """Return the stores that supply the old values in the table's changes. Create any missing ones."""

    def getter(self, context: ProcessorContext) -> ValueGetter: ...

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        """Ask the table to include the old value in each change. Returns whether the table will do so.

        With `if_stored`, the table includes old values only if it already has a store.
        """


class StoredValues:
    """A table with a store."""

    is_versioned = False

    def __init__(self, store: str) -> None:
        self.store = store
        self.sends_old = False

    def require_stores(self) -> tuple[str, ...]:
        return (self.store,)

    def old_value_stores(self) -> tuple[str, ...]:
        return (self.store,)

    def getter(self, context: ProcessorContext) -> ValueGetter:
        get: ValueGetter = context.store(self.store).get
        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        self.sends_old = True
        return True


class SourceValues:
    """A table that is read from a topic. It only has a store if a later step needs its values."""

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

    def getter(self, context: ProcessorContext) -> ValueGetter:
        get: ValueGetter = context.store(self._store.name).get
        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        if if_stored and self.store is None:
            return False
        self.require_stores()
        self.sends_old = True
        return True


class ComputedValues:
    """Values that a function computes from another table. If it returns None, the key is left out."""

    def __init__(self, parent: Values, function: UserFunction) -> None:
        self._parent = parent
        self.is_versioned = parent.is_versioned
        self._function, self._takes_key = function
        self.store: str | None = None
        self.sends_old = False

    def require_stores(self) -> tuple[str, ...]:
        return self._parent.require_stores()

    def old_value_stores(self) -> tuple[str, ...]:
        return self._parent.old_value_stores()

    def getter(self, context: ProcessorContext) -> ValueGetter:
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


class SuppressedValues:
    """The values of a table after `suppress`: for each key, the value that was passed on last.

    If the parent's value goes from 1 to 2 and the store `pending` holds this change back, the value is 1.
    For a key without a pending change, it is the parent's value.
    """

    is_versioned = False

    def __init__(self, parent: Values, pending: str, *, is_final: bool) -> None:
        """With `is_final`, each key only gets one value, so the parent need not send old values."""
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

    def getter(self, context: ProcessorContext) -> ValueGetter:
        pending: PendingStore[Any, Any] = context.store(self._pending)
        get_from_parent = self._parent.getter(context)

        def get(key: Any) -> Timestamped[Any] | None:
            change = pending.get(key)
            if change is None:
                return get_from_parent(key)
            if change.old is None:  # the key's first value is still held back
                return None
            _, value_serde = pending.serdes
            return Timestamped(value_serde.deserialize(change.old), timestamp=-1)  # the store lacks its time

        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        return True
