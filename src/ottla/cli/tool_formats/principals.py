"""Parses principals given on the command line (`SecurityUtils.parseKafkaPrincipal`)."""

from collections.abc import Iterable

from ottla.cli.java.exceptions import IllegalArgument
from ottla.protocol.authorization import Principal


def parse_principals(texts: Iterable[str]) -> list[Principal]:
    """Parse strings such as `User:alice`, raising IllegalArgument if the type is missing."""
    names = [text.strip() for text in texts]
    for name in names:
        if ":" not in name:
            raise IllegalArgument(f"expected a string in format principalType:principalName but got {name}")
    return [Principal.parse(name) for name in names]
