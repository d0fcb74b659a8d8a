"""Compiles the regular expressions in the options of Kafka's tools."""

import re

from ottla.cli.java.exceptions import Failure


def java_pattern(text: str) -> "re.Pattern[str]":
    """Compile a pattern. Raises Failure."""
    try:
        return re.compile(text)
    except re.error as error:
        raise Failure(f"{error}: {text}", "java.util.regex.PatternSyntaxException") from None
