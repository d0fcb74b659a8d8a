"""MQTT topic names and filters, and the routes that map them to Kafka topics and keys."""

import re
from collections.abc import Collection, Mapping
from itertools import zip_longest
from typing import Final

_NAME: Final = re.compile(r"\{(\w+)\}")
_SHARED: Final = re.compile(r"\$share/[^/+#]+/(.+)", re.DOTALL)
_NONCHARACTERS: Final = "".join(chr(plane << 16 | low) for plane in range(17) for low in (0xFFFE, 0xFFFF))
_FORBIDDEN: Final = re.compile(f"[\0-\x1f\x7f-\x9f\ud800-\udfff\ufdd0-\ufdef{_NONCHARACTERS}]")
"""Characters that may cause a server to close the connection (MQTT 5, section 1.5.4)."""
_NOT_FOR_KAFKA: Final = re.compile(r"[^a-zA-Z0-9._-]")
_KAFKA_TOPIC: Final = re.compile(r"(?!\.\.?$)[a-zA-Z0-9._-]{1,249}")
TEXT_BYTES_MAX: Final = 65_535
_LEVELS_MAX: Final = 200
"""The maximum number of topic levels that Mosquitto accepts."""


def check_text(text: str) -> None:
    """Raise ValueError if MQTT can't carry a string. The error message never quotes the string."""
    if _FORBIDDEN.search(text):
        raise ValueError("It must not contain control characters")
    if not 0 < len(text.encode()) <= TEXT_BYTES_MAX or text.count("/") >= _LEVELS_MAX:
        raise ValueError(f"It must be 1 to {TEXT_BYTES_MAX} bytes long, with at most {_LEVELS_MAX} levels")


def check_name(name: str) -> None:
    """Raise ValueError unless a client may publish to a topic."""
    check_text(name)
    if has_wildcard(name) or name.startswith("$"):
        raise ValueError("It must not contain + or #, or start with $")


def check_filter(text: str) -> None:
    """Raise ValueError unless a client may subscribe to a filter."""
    check_text(text)
    if is_shared(text) and not _SHARED.fullmatch(text):
        raise ValueError("A shared subscription has the form $share/GROUP/FILTER")

    *levels, last = text.split("/")
    if "#" in levels or any(len(level) > 1 and {"+", "#"} & set(level) for level in (*levels, last)):
        raise ValueError("+ and # must be whole levels, and # must be the last one")


def has_wildcard(text: str) -> bool:
    return "+" in text or "#" in text


def is_shared(text: str) -> bool:
    return text.startswith("$share/")


def overlap(first: str, second: str) -> bool:
    """Return whether some topic matches both filters."""
    filters = [
        topic_filter.split("/", 2)[2] if is_shared(topic_filter) else topic_filter
        for topic_filter in (first, second)
    ]
    if filters[0].startswith("$") != filters[1].startswith("$"):  # wildcards do not match a leading $
        return False

    for levels in zip_longest(*(topic_filter.split("/") for topic_filter in filters)):
        if "#" in levels:
            return True
        if None in levels or (levels[0] != levels[1] and "+" not in levels):
            return False
    return True


def check_kafka_topic(name: str) -> None:
    if not _KAFKA_TOPIC.fullmatch(name):
        raise ValueError(
            "A Kafka topic name must be 1 to 249 characters from a-z, A-Z, 0-9 and ._- and must not be . "
            "or .."
        )


class Template:
    """A string with placeholders, such as `ward/{key}`.

    Raises ValueError if a placeholder is not in `names`.
    """

    def __init__(self, text: str, names: Collection[str]) -> None:
        self.names = _NAME.findall(text)
        if not set(self.names) <= set(names) or {"{", "}"} & set(_NAME.sub("", text)):
            raise ValueError(f"The placeholders of {text} can be: {', '.join(names) or 'none'}")
        self._text = text

    def fill(self, values: Mapping[str, str]) -> str:
        return _NAME.sub(lambda found: values[found[1]], self._text)


class Route:
    """A routing rule such as `ward/{bed}/{sign} -> vitals.{sign}:{bed}`. Raises ValueError if malformed."""

    def __init__(self, text: str) -> None:
        pattern, arrow, target = (part.strip() for part in text.rpartition("->"))
        if not arrow:
            raise ValueError("A route has the form PATTERN -> TOPIC, or PATTERN -> TOPIC:KEY")

        check_filter(_NAME.sub("+", pattern))
        if is_shared(pattern):
            raise ValueError("A pattern is matched against message topics, so omit $share/GROUP/")
        self._names = _NAME.findall(pattern)
        if len(set(self._names)) < len(self._names):
            raise ValueError("The levels of a pattern must have different names")
        self._pattern = re.compile(_to_regex(pattern), re.DOTALL)

        topic, colon, key = (part.strip() for part in target.partition(":"))
        self._topic = Template(topic, self._names)
        self._key = Template(key, self._names) if colon else None
        check_kafka_topic(_NAME.sub("a", topic))
        self.is_topic_from_sender = bool(self._topic.names)

    def apply(self, name: str) -> tuple[str, str] | None:
        """Return the Kafka topic and the key for an MQTT topic, or None if the pattern does not match."""
        match = self._pattern.fullmatch(name)
        if match is None:
            return None

        levels = dict(zip(self._names, match.groups(), strict=True))
        # Kafka won't create the topic a.b if a_b already exists, so a dot in a name chosen by a device could
        # make the task wait forever.
        without_dots = {placeholder: level.replace(".", "_") for placeholder, level in levels.items()}
        topic = _NOT_FOR_KAFKA.sub("_", self._topic.fill(without_dots))
        return topic, name if self._key is None else self._key.fill(levels)


def _to_regex(pattern: str) -> str:
    if pattern == "#":
        return ".*"
    if pattern.endswith("/#"):  # `a/#` also matches the parent level `a`
        return _to_regex(pattern[:-2]) + "(?:/.*)?"
    parts = []
    for level in pattern.split("/"):
        if _NAME.fullmatch(level):
            parts.append("([^/]*)")
        elif level == "+":
            parts.append("[^/]*")
        else:
            parts.append(re.escape(level))
    return "/".join(parts)
