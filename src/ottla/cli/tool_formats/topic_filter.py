"""Matches topic names against a list of regular expressions (`TopicFilter.IncludeList`)."""

import re

from ottla.cli.java.exceptions import JavaException
from ottla.protocol.topics import is_internal


class IncludeList:
    """A topic pattern in which commas separate alternatives. Surrounding quotes are ignored."""

    def __init__(self, raw: str) -> None:
        text = raw.strip().replace(",", "|").replace(" ", "")
        self.regex = re.sub(r"[\"']+$", "", re.sub(r"^[\"']+", "", text))
        try:
            self._pattern = re.compile(self.regex)
        except re.error:
            raise JavaException(f"{self.regex} is an invalid regex.") from None

    def allows(self, topic: str, *, exclude_internal: bool) -> bool:
        return self._pattern.fullmatch(topic) is not None and not (exclude_internal and is_internal(topic))
