"""Compiles the regular expressions that users pass to Kafka's tools."""

import re

from ottla.cli.java.exceptions import JavaException


def java_pattern(text: str) -> "re.Pattern[str]":
    """Compile a pattern, raising JavaException if its syntax is invalid."""
    try:
        return re.compile(text)
    except re.error as error:
        raise JavaException(f"{error}: {text}", "java.util.regex.PatternSyntaxException") from None
