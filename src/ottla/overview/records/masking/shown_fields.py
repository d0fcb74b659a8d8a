"""An allowlist that shows only the listed parts of records, hiding even the names of other parts.

| Rule | Shows |
|---|---|
| `ward`, `patient.id` | the string, number or boolean at exactly this path, also within arrays |
| `vitals.*`, `*` | all below a field, or the whole value in any format |
| `PID-8`, `PID-3.1`, `OBX` | a field, a component or a segment of HL7, also in its JSON |
| `header:trace`, `header:x-*` | headers |
| `key` | the whole key. A field with this name is `.key` |
"""

from collections.abc import Callable, Iterable
from typing import Any

from msgspec import json

from ottla.overview.records.masking.hl7 import Hl7Mask
from ottla.overview.records.masking.rules import HEADER, HL7_RULE, MASK, Unmaskable, hl7_positions, is_path
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.json_form import from_json, to_json
from ottla.schemas.hl7.message import Message


class _Field:
    """A node in the tree of allowed paths."""

    def __init__(self) -> None:
        self.below: dict[str, _Field] = {}
        self.is_listed = False
        self.shows_all = False

    def kept(self, tree: Any) -> Any:
        """Return a copy of `tree` that contains only the allowed paths."""
        if self.shows_all:
            return tree
        if type(tree) is dict:
            if not self.below:
                return MASK
            return {name: field.kept(tree[name]) for name, field in self.below.items() if name in tree}
        if type(tree) is list:
            return list(map(self.kept, tree))
        return tree if self.is_listed or tree is None else MASK


class DisplayMask:
    """The intersection of all the allowlists that apply to a topic."""

    def __init__(self, first: Iterable[str], *others: Iterable[str]) -> None:
        """Parse the rule lists and compute their intersection. Raises ValueError."""
        rules = list(map(canonical_rule, first))
        for other in others:
            pairs = [(one, two) for two in map(canonical_rule, other) for one in rules]
            rules = [one for one, two in pairs if covers(two, one)]
            rules += [two for one, two in pairs if covers(one, two)]

        self.rules = tuple(dict.fromkeys(rules))
        self.shows_key = "key" in rules
        self.shows_value = "*" in rules
        self.shows_all = {"*", "key", f"{HEADER}*"} <= set(rules)
        self._headers = [rule for rule in self.rules if rule.startswith(HEADER)]
        self._hl7 = Hl7Mask(places) if (places := hl7_positions(rules)) else None

        self._root = _Field()
        for rule in self.rules:
            if rule != "key" and is_path(path := rule.removeprefix(".").removesuffix(".*")):
                field = self._root
                for name in path.split("."):
                    field = field.below.setdefault(name, _Field())
                field.is_listed = True
                field.shows_all |= rule.endswith("*")

    def shows_header(self, name: str) -> bool:
        return any(covers(rule, HEADER + name) for rule in self._headers)

    def mask_tree(self, tree: Any, encode: Callable[[Any], str] | None = None) -> str:
        """Return the allowed parts of a parsed value as JSON. Raises Unmaskable."""
        if type(tree) not in (dict, list):
            raise Unmaskable
        try:
            kept = self._in_hl7_json(tree) if self._hl7 and _is_hl7(tree) else self._root.kept(tree)
            return encode(kept) if encode else json.encode(kept).decode()
        except (RecursionError, UnicodeError):
            raise Unmaskable from None

    def mask_hl7(self, message: str) -> str:
        """Return the allowed parts of an HL7 message. Raises Unmaskable."""
        if self._hl7 is None:
            raise Unmaskable
        return self._hl7.apply(message)

    def _in_hl7_json(self, tree: dict[str, Any]) -> dict[str, Any]:
        try:
            text = self.mask_hl7(from_json({"segments": tree["segments"]}).to_text())
            return to_json(Message.from_text(text))
        except Hl7Error:
            raise Unmaskable from None


def _is_hl7(tree: Any) -> bool:
    """Return whether a parsed value is the JSON form of an HL7 message."""
    segments = tree.get("segments") if type(tree) is dict else None
    return type(segments) is list and all(
        type(segment) is dict and _is_segment(segment) for segment in segments
    )


def _is_segment(tree: dict[str, Any]) -> bool:
    return type(name := tree.get("segment")) is str and len(name) == 3 and name.isupper()


def canonical_rule(rule: str) -> str:
    """Return a rule in its canonical form. Raises ValueError."""
    name = rule.removeprefix(HEADER).strip()
    if rule.startswith(HEADER) and name and "*" not in name[:-1]:
        return HEADER + name
    if rule in ("*", ".key") or HL7_RULE.fullmatch(rule) or is_path(rule.removesuffix(".*")):
        return rule
    raise ValueError(
        f"'{rule}' is not a valid rule. Rules look like ward, patient.id, vitals.*, PID-3.1, header:trace "
        "or key"
    )


def covers(wide: str, narrow: str) -> bool:
    """Return whether the rule `wide` shows everything that `narrow` does."""
    if wide == narrow:
        return True
    if wide.startswith(HEADER) or narrow.startswith(HEADER):
        return wide.startswith(HEADER) and wide.endswith("*") and narrow.startswith(wide[:-1])
    if HL7_RULE.fullmatch(narrow):
        return wide == "*" or (bool(HL7_RULE.fullmatch(wide)) and narrow.startswith((f"{wide}-", f"{wide}.")))
    return narrow != "key" and wide.endswith("*") and f"{narrow.removeprefix('.')}.".startswith(wide[:-1])
