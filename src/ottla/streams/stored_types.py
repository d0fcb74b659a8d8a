"""Finds state that a new version of an application can't decode, because a type has changed.

The record that needs such a value is not at fault, so it is never skipped.
"""

from functools import partial
from itertools import islice
from typing import Any, Final

from ottla.client.invalid_data import describe_error
from ottla.client.serde import Bytes, Long, RegistryError, Serde, Text
from ottla.streams.state.key_value import ChangelogWriter
from ottla.streams.state.storage import Storage
from ottla.streams.topology import Store, TopologyError

_CHECKED_AT_START: Final = 100
"""How many entries of each store are decoded before a task starts."""


class UnreadableState(TopologyError):
    """Stored state does not have the type of its step."""

    def __init__(self, store: str, error: Exception) -> None:
        super().__init__(
            f"The step {store} can't read its stored state: {describe_error(error)}. Give new fields a "
            "default, give the step another name so that it begins without state, or undo the change."
        )


def open_checked(store: Store, storage: Storage, log: ChangelogWriter) -> Any:
    """Create a store. It raises UnreadableState now for one of its first values, and later for any other."""
    assert isinstance(store.create, partial), "all steps create their stores in this way"
    key, *values = store.create.args
    checked = [each if type(each) in (Bytes, Text, Long) else _Checked(store.name, each) for each in values]
    opened = store.create.func(key, *checked, storage, log, **store.create.keywords)
    if hasattr(opened, "formats"):  # buffers can't be read without emptying them
        try:
            list(islice(opened.items(), _CHECKED_AT_START))
        except UnreadableState:
            raise
        except (TypeError, ValueError) as error:  # of a key
            raise UnreadableState(store.name, error) from None
    return opened


class _Checked:
    def __init__(self, store: str, serde: Serde[Any]) -> None:
        self._store, self._deserialize, self.serialize = store, serde.deserialize, serde.serialize

    def deserialize(self, data: bytes | None) -> Any:
        try:
            return self._deserialize(data)
        except RegistryError:
            raise
        except Exception as error:  # noqa: BLE001  # serdes of users can raise any
            raise UnreadableState(self._store, error) from None
