"""Detects stored state that a step can't use, for example because a new version has changed its type.

The record that needs the unusable state isn't at fault, so the record is never skipped.
"""

import json
from functools import partial
from itertools import islice
from typing import Any, Final

from ottla.client.serdes.invalid_data import describe_error
from ottla.client.serdes.serde import Bytes, Long, RegistryError, Serde, Text, exact_serializer, format_name
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import ChangelogWriter, log_nothing
from ottla.streams.topology.graph import Store, TopologyError
from ottla.streams.topology.reset_advice import RESET_OR_UNDO, RESET_WARNING

_CHECKED_AT_START: Final = 100
"""How many entries of each store are decoded before a task starts."""


class UnreadableState(TopologyError):
    """The stored state doesn't match its step's type."""

    def __init__(self, store: str, error: Exception, advice: str) -> None:
        super().__init__(
            f"The step {store} can't read its stored state: {describe_error(error)}. If you added a field, "
            f"give it a default. Otherwise: {advice}"
        )


class ExpiredState(TopologyError):
    """A step needs windows that were deleted from its changelog before they could be restored."""

    def __init__(self, store: str) -> None:
        super().__init__(
            f"The step {store} needs windows that have expired from its changelog, so its results would be "
            "incomplete. To compute them again, stop all processes and run `reset`. "
            f"{RESET_WARNING} To continue without any of this step's windows, rename the step."
        )


def open_checked(store: Store, storage: Storage, log: ChangelogWriter, advice: str = RESET_OR_UNDO) -> Any:
    """Open a store that raises UnreadableState for undecodable values, and check its first entries.

    The errors end with `advice`, which says how to start over with empty state.
    """
    assert isinstance(store.create, partial), "all steps create their stores in this way"
    key, *values = store.create.args
    checked = [
        serde if type(serde) in (Bytes, Text, Long) else _Checked(store.name, serde, advice)
        for serde in values
    ]

    opened = store.create.func(key, *checked, storage, log, **store.create.keywords)
    if hasattr(opened, "formats"):  # buffers can't be read without emptying them
        try:
            list(islice(opened.items(), _CHECKED_AT_START))
            if format_name(key) == "JSON":
                keys = _SameFields(store.name, key, advice)
                reader = store.create.func(keys, *checked, storage, log_nothing, **store.create.keywords)
                list(islice(reader.items(), 1))
        except TopologyError:
            raise
        except (TypeError, ValueError) as error:  # a key couldn't be decoded
            raise UnreadableState(store.name, error, advice) from None
    return opened


def stored_format_name(serde: Serde[Any]) -> str:
    """Like `format_name`, but for an open store's serde."""
    return serde.format_name if isinstance(serde, _Checked) else format_name(serde)


class _Checked:
    def __init__(self, store: str, serde: Serde[Any], advice: str) -> None:
        self.format_name = format_name(serde)
        self._store = store
        self._advice = advice
        self._deserialize = serde.deserialize
        self.serialize = exact_serializer(serde)
        self.serialize_unchecked = getattr(serde, "serialize_unchecked", serde.serialize)

    def deserialize(self, data: bytes | None) -> Any:
        try:
            return self._deserialize(data)
        except RegistryError:
            raise
        except Exception as error:  # noqa: BLE001  # a user's serde may raise anything
            raise UnreadableState(self._store, error, self._advice) from None


class _SameFields:
    """Checks that stored JSON keys have the same fields as the current key type.

    A store looks keys up by their bytes, so it would never find a key that has different fields.
    """

    def __init__(self, store: str, serde: Serde[Any], advice: str) -> None:
        self._store = store
        self._advice = advice
        self._deserialize = serde.deserialize
        self.serialize = serde.serialize

    def deserialize(self, data: bytes | None) -> Any:
        key = self._deserialize(data)
        if _fields(data) != _fields(self.serialize(key)):
            raise TopologyError(
                f"The keys of the step {self._store} have different fields from its stored keys, so it "
                f"would not find them. {self._advice}"
            )
        return key


def _fields(data: bytes | None) -> set[str]:
    return set(json.loads(data)) if data and data.startswith(b"{") else set()
