"""Hides fields of records. When in doubt, it hides more.

| Rule | Hides |
|---|---|
| `name` | each field with this name, at any depth |
| `patient.born` | each field `born` anywhere below a field `patient` |
| `PID-5`, `PID-5.1`, `NK1` | a field, a component or a segment of HL7, also in its JSON |
| `header:ssn`, `header:*` | the values of headers |
| `key`, `value` | the whole key or value |
"""

import re
from collections.abc import Callable, Iterable, Mapping
from fnmatch import fnmatchcase
from typing import Any, Final

from msgspec import MsgspecError, Raw, json

from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.json_form import from_json, to_json
from ottla.schemas.hl7.message import Message
from ottla.schemas.hl7.names import NO_NAMES, SEGMENT_NAMES, Names

MASK: Final = "•••"
_HL7_RULE: Final = re.compile(r"([A-Z][A-Z0-9]{2})(?:-([1-9]\d{0,3})(?:\.([1-9]\d{0,3}))?)?")
_LIKE_HL7_RULE: Final = re.compile(r"[A-Za-z][A-Za-z0-9]{2}(\[\d*\])?[-.]\d")
_FIELD_RULE: Final = re.compile(r"[\w@$-]+(\.[\w@$-]+)*")
_TOPIC_PATTERN: Final = re.compile(r"[A-Za-z0-9._*-]+")
_NESTED: Final = re.compile(
    r"""\{\s*(\\*["']|[\w.$@-]+\s*[=:])|MSH[^\w\s]{3}|\b[A-Z][A-Z0-9]{2}\|[^|]*\||</[\w:.-]+>|"\s*/>"""
).search
"""Finds fields in a text: JSON, `Struct{name=Ana}`, a message or a segment of HL7, or XML."""
_SWALLOWED_SEGMENT: Final = re.compile(r"[\n\x0b\x1c][ \t]*[A-Z][A-Z0-9]{2}$|MSH$").search
"""Finds the name of a segment at the end of a field. Its fields would have the wrong numbers."""
_QUOTING_HEADERS: Final = ("__*.errors*.message", "kafka_*exception-message", "*stacktrace")
"""The errors in dead letters of Connect, Streams and Spring."""
ORIGIN_HEADERS: Final = frozenset(
    {"__connect.errors.topic", "__streams.errors.topic", "kafka_dlt-original-topic"}
)
"""The topic that a dead letter comes from."""
_PARTS_MAX: Final = 500_000
"""Each part of a parsed value takes about 100 bytes."""
_decode_json: Final = json.Decoder(float_hook=Raw).decode

_CONTAINERS: Final = frozenset({dict, list, bytes})
_CACHED_MAX: Final = 1_000


class _Paths(dict[str, "_Paths | None"]):
    """The rules for fields, and the rests of those whose beginning has matched.

    `paths[field]` has the rules for the content of a field, or is None if the field is hidden.
    """

    def __init__(self, rules: frozenset[tuple[str, ...]]) -> None:
        self.rules = rules

    def __missing__(self, field: str) -> "_Paths | None":
        rules = self.rules
        for name in _names(field):
            rules |= {each[1:] for each in rules if each[:1] == (name,)}
        below = None if () in rules else self if rules == self.rules else _Paths(rules)
        if len(self) < _CACHED_MAX and len(field) < _CACHED_MAX:
            self[field] = below
        return below


class Unmaskable(Exception):
    """The rules can't be applied to the data, so all of it must be hidden."""


class Mask:
    """The rules of one topic."""

    def __init__(self, rules: Iterable[str]) -> None:
        """Raises ValueError."""
        self.rules = tuple(dict.fromkeys(rules))
        self.hides_key, self.hides_value = "key" in self.rules, "value" in self.rules
        self._headers = list(_QUOTING_HEADERS)
        self._segments: dict[str, list[tuple[int, int]]] = {}
        """Numbers of field and component. 0 is all."""
        paths = []
        for rule in self.rules:
            if rule.startswith("header:") and (name := rule.removeprefix("header:").strip()):
                self._headers.append(name.lower())
            elif found := _HL7_RULE.fullmatch(rule):
                self._segments.setdefault(found[1], []).append((int(found[2] or 0), int(found[3] or 0)))
                paths += [] if found[2] else [_names(rule)]  # SSN can also be a field
            elif _LIKE_HL7_RULE.match(rule) or not _FIELD_RULE.fullmatch(rule):
                raise ValueError(
                    f"'{rule}' is no rule. Rules look like name, patient.born, PID-5, PID-5.1, header:ssn, "
                    "key or value"
                )
            elif rule not in ("key", "value"):
                paths.append(_names(rule))
        self._paths = _Paths(frozenset(paths))
        words = "|".join("[_-]?".join(each[-1]) for each in paths if each) or "(?!)"
        self._has_pair = re.compile(rf"(?i)(?<![^\W_])(?:{words})\"?(?: ?=|: )").search
        """Finds a hidden field in a text such as `Patient(name=Ana)`, `?name=Ana` or `name: Ana`."""
        self.has_fields = bool(paths or self._segments)

    def hides_header(self, name: str) -> bool:
        is_field = self._paths[name] is None
        return is_field or any(fnmatchcase(name.lower(), each) for each in self._headers)

    def in_json(self, data: str | bytes) -> str:
        """Return masked JSON. Raises Unmaskable."""
        return self.in_tree(_parsed(data))

    def in_objects(self, values: list[bytes]) -> str:
        """Return small JSON objects as one masked array. Raises Unmaskable."""
        try:
            return self.in_tree(list(map(_decode_json, values)))
        except (MsgspecError, ValueError, RecursionError):
            raise Unmaskable from None

    def in_tree(self, tree: Any, encode: Callable[[Any], str] | None = None) -> str:
        """Return a parsed value as masked JSON. Without `encode`, NaN becomes null. Raises Unmaskable."""
        for each in tree if type(tree) is list else [tree]:
            if type(each) is not dict or not (self._paths.rules or _is_hl7(each)):
                raise Unmaskable  # the rules were written for something else
        try:
            masked = self._walk(tree, self._paths)
            return encode(masked) if encode else json.encode(masked).decode()
        except (RecursionError, UnicodeError):
            raise Unmaskable from None

    def in_hl7(self, text: str) -> str:
        """Return a masked message of HL7. Raises Unmaskable."""
        if sum(map(text.count, "|^~&\r\n")) > _PARTS_MAX:
            raise Unmaskable
        try:
            message = Message.from_text(text)
            if any(_SWALLOWED_SEGMENT(field) for each in message.segments for field in each.fields[1:]):
                raise Unmaskable
            return from_json(self._walk(to_json(message), self._paths)).to_text()
        except (Hl7Error, RecursionError):
            raise Unmaskable from None

    def in_text(self, text: str, paths: _Paths | None = None) -> str:
        """Return a text in which JSON or HL7 is masked. With fields in another format, the whole text is."""
        if not _NESTED(text):
            return MASK if self._has_pair(text) else text
        try:
            if text.lstrip().startswith("MSH"):
                return self.in_hl7(text)
            masked = json.encode(self._walk(_parsed(text), self._paths if paths is None else paths)).decode()
            is_same = MASK not in masked and masked == json.format(text, indent=-1)
            return text if is_same else masked  # the spaces in a key matter
        except (Unmaskable, RecursionError, UnicodeError):
            return MASK

    def _walk(self, tree: Any, paths: _Paths) -> Any:
        """Mask a tree in place. A search calls this for each record, so plain values cost no call."""
        kind = type(tree)
        if kind is dict:
            if "segment" in tree and _is_segment(tree):
                tree = self._in_segment(tree)
            for name, value in tree.items():
                if (below := paths[name]) is None:
                    tree[name] = MASK
                elif (kind := type(value)) in _CONTAINERS or (
                    kind is str
                    and (
                        "{" in value
                        or "=" in value
                        or "|" in value
                        or "<" in value
                        or ": " in value
                        or "MSH" in value
                    )
                ):
                    tree[name] = self._walk(value, below)
            return tree
        if kind is list:
            return [self._walk(each, paths) for each in tree]
        if kind is bytes:
            return self.in_text(tree.decode("latin-1"), paths)
        return self.in_text(tree, paths) if kind is str else tree

    def _in_segment(self, segment: dict[str, Any]) -> dict[str, Any]:
        name = segment["segment"]
        if not self._segments and name == "MSH":
            raise Unmaskable
        names, rules = SEGMENT_NAMES.get(name, NO_NAMES), self._segments.get(name, ())
        masked = {key: value for key, value in segment.items() if key != "spelling"}  # it repeats fields
        for key in masked.keys() - {"segment", "end"} if rules else ():
            number = _number(key, names)
            for field, component in rules:
                if field in (0, number) or not number:
                    known = names.by_number.get(number)
                    parts = (known and known.parts) or NO_NAMES
                    masked[key] = _without_component(masked[key], component if number else 0, parts)
        return masked


class Masks:
    """The rules for all topics. A topic has the rules of all patterns that match its name."""

    def __init__(self, rules: Mapping[str, str]) -> None:
        """`rules` has lists with commas, by patterns such as `patients.*`. Raises ValueError."""
        self._rules = {pattern: [each.strip() for each in text.split(",")] for pattern, text in rules.items()}
        for pattern, listed in self._rules.items():
            if not _TOPIC_PATTERN.fullmatch(pattern):
                raise ValueError(f"'{pattern}' is no pattern of topics. Write a name, with * for any text")
            Mask(listed)

    def __bool__(self) -> bool:
        return bool(self._rules)

    def of(self, *topics: str) -> Mask | None:
        patterns = [each for each in self._rules if any(fnmatchcase(topic, each) for topic in topics)]
        return Mask(rule for each in patterns for rule in self._rules[each]) if patterns else None


def _names(path: str) -> tuple[str, ...]:
    """`birth_date`, `birthDate` and `BIRTH-DATE` are the same name. `a.b`, `a:b` and `a[0]/@b` are paths."""
    return tuple(re.findall(r"\w+", re.sub(r"[\s_-]", "", path).casefold()))


def _parsed(data: str | bytes) -> Any:
    encoded = data.encode(errors="replace") if isinstance(data, str) else data
    if len(encoded) > _PARTS_MAX and sum(map(encoded.count, b",[{")) > _PARTS_MAX:
        raise Unmaskable
    try:
        return _decode_json(encoded)
    except (MsgspecError, ValueError, RecursionError):
        raise Unmaskable from None


def _is_hl7(tree: dict[str, Any]) -> bool:
    segments = tree.get("segments")
    return type(segments) is list and all(type(each) is dict and _is_segment(each) for each in segments)


def _is_segment(tree: dict[str, Any]) -> bool:
    return type(name := tree.get("segment")) is str and len(name) == 3 and name.isupper()


def _number(key: str, names: Names) -> int:
    """Return 0 for an unknown name."""
    return names.numbers.get(key) or (int(key) if key.isdecimal() and len(key) < 9 else 0)


def _without_component(value: Any, component: int, names: Names) -> Any:
    if component and type(value) is list:
        return [_without_component(each, component, names) for each in value]
    if component and type(value) is dict:
        return {key: MASK if _number(key, names) in (0, component) else each for key, each in value.items()}
    return value if component > 1 else MASK
