"""The `RegexRouter` transformation."""

import re
from functools import lru_cache
from typing import Final

from msgspec.structs import replace

from ottla.config.config_exception import invalid
from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.shared.checks import check_regex
from ottla.connect.transforms.shared.key_or_value import PACKAGE
from ottla.java.regex import compile_java

_PART: Final = re.compile(r"\\(.)|\$\{([a-zA-Z][a-zA-Z0-9]*)\}|\$([0-9]+)|([^\\$])|.", re.DOTALL)


class RegexRouter(Transformation):
    """Renames a record's topic if a regular expression matches the whole name."""

    class_name = f"{PACKAGE}.RegexRouter"
    uses_key = False

    regex: str = setting(check=check_regex, importance="HIGH")
    """The regular expression to match, in Java syntax."""
    replacement: str = setting(importance="HIGH")
    """The new topic name. Use `$1` or `${name}` to refer to capture groups."""

    def __post_init__(self) -> None:
        self._pattern = compile_java(self.regex)
        self._template = _PART.sub(self._translate, self.replacement)
        self._route = lru_cache(1024)(self._new_topic)

    def apply(self, record: Record) -> Record:
        return replace(record, topic=self._route(record.topic))

    def _new_topic(self, topic: str) -> str:
        return self._pattern.sub(self._template, topic, count=1) if self._pattern.fullmatch(topic) else topic

    def _translate(self, match: re.Match[str]) -> str:
        """Translate one part of a Java replacement string to Python syntax. Raises ConfigException."""
        escaped, name, digits, plain = match.groups()
        if escaped or plain:
            return str(escaped or plain).replace("\\", "\\\\")
        if name in self._pattern.groupindex:
            return f"\\g<{name}>"

        # Use the longest prefix of the digits that is a valid group number.
        for end in range(min(len(digits or ""), 9), 0, -1):
            if int(digits[:end]) <= self._pattern.groups:
                return f"\\g<{int(digits[:end])}>{digits[end:]}"
        raise invalid("replacement", self.replacement, f"{match[0]} is not a group of the regex")
