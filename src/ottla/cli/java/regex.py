"""Compiles the regular expressions in the options of Kafka's tools."""

import re

from ottla.cli.java.exceptions import JavaException


def java_pattern(text: str) -> "re.Pattern[str]":
    """Compile a pattern. Raises JavaException."""
    try:
        return re.compile(text)
    except re.error as error:
        raise JavaException(f"{error}: {text}", "java.util.regex.PatternSyntaxException") from None
