"""Detects a join whose sides can't have a text key in common, because their keys have different forms.

`A-1`, `"A-1"` and `{"id":"A-1"}` are three different strings. Any of them may be meant, so only several keys
on each side without a single form in common prove a mistake.
"""

import re
from collections.abc import Iterable
from typing import Any, Final

from ottla.client.serdes.serde import format_name
from ottla.streams.state.stores.key_value import KeyValueStore
from ottla.streams.topology.graph import TopologyError

_JSON_START: Final = re.compile(
    rb'\{"schema":.*?,"payload":|\{\s*"[^"]*"(?=\s*:.*\}\Z)|"(?=.*"\Z)', re.DOTALL
)
_SEVERAL: Final = 3
_NAMES: Final = {b"": "plain text", b'"': "in JSON's quotes"}
_MISMATCH: Final = (
    "The join can't match any key: {one} are {one_forms}, but {other} are {other_forms}. If a connector "
    "writes text keys in quotes, give it key.converter=ottla.connect.PlainConverter and a new topic. If "
    "the key is a decimal or a date, which stays encoded, give it Cast$Key to a string and a new topic. Or "
    "convert other keys with `with_key().select_key(…)`: `json.loads` removes the quotes, or parses the "
    "object. Then reset the application, so that it joins the earlier records."
)


class KeyForms:
    """The forms of the keys on one side of a join. `subject` names these keys in an error message."""

    def __init__(self, subject: str) -> None:
        self.subject = subject
        self._keys: set[bytes] = set()
        self.forms: set[bytes] = set()
        """Each form is the start of its keys: nothing, a quote, an object's first field name, or the
        schema in `JsonConverter`'s envelope."""

    @property
    def has_several(self) -> bool:
        return len(self._keys) >= _SEVERAL

    def add(self, keys: Iterable[bytes | None]) -> None:
        for key in keys:
            if not key or key == b"null":  # JsonConverter's spelling of a missing key
                continue
            self.forms.add(start[0] if (start := _JSON_START.match(key)) else b"")
            if len(self._keys) < _SEVERAL:
                self._keys.add(key)

    def shares_form(self, other: "KeyForms") -> bool:
        return not self.forms.isdisjoint(other.forms)

    def check(self, other: "KeyForms") -> None:
        """Raise TopologyError if both sides have several keys, but no form in common."""
        if self.shares_form(other) or not (self.has_several and other.has_several):
            return

        forms, other_forms = self.describe(), other.describe()
        if forms == other_forms:
            other_forms += " with other fields"
        raise TopologyError(
            _MISMATCH.format(one=self.subject, one_forms=forms, other=other.subject, other_forms=other_forms)
        )

    def describe(self) -> str:
        return " or ".join(sorted({_NAMES.get(form, "JSON objects") for form in self.forms}))


class GlobalLookupCheck:
    """Compares the keys that a join looks up with those of its global table, until they share a form."""

    def __init__(self, name: str, store: KeyValueStore[Any, Any]) -> None:
        self._name = name
        self._store = store
        self._selected = KeyForms("the keys that `on` returns")
        self.is_needed = format_name(store.formats[0]) == "text"

    def check(self, key: object, *, is_found: bool) -> None:
        """Check one lookup. Raises TopologyError."""
        self._selected.add([self._store.formats[0].serialize(key)])
        if is_found:
            self.is_needed = False
        elif self._selected.has_several:
            self._compare()

    def _compare(self) -> None:
        stored = KeyForms(f"the keys of the global table {self._name}")
        for key in self._store.encoded_keys():
            stored.add([key])
            if stored.shares_form(self._selected):
                self.is_needed = False
                return
        self._selected.check(stored)
