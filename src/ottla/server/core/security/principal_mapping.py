"""Maps certificate subjects to user names using `ssl.principal.mapping.rules` (KIP-371)."""

import re
from typing import NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.java.regex import compile_java
from ottla.server.core.security.sasl.mechanism import AuthenticationError

_KEY = "ssl.principal.mapping.rules"
_PART = r"((?:\\.|[^\\/])*)"
_RULES = re.compile(rf"(?:(DEFAULT)|RULE:{_PART}/{_PART}/([LU]?)|)\s*(?:,\s*|$)")
_REFERENCE = re.compile(r"\\(.)|\$([0-9]+)|\$\{(\w+)\}")


def expand_groups(replacement: str, found: re.Match[str]) -> str:
    """Expand Java-style group references such as `$1`, leaving unknown references unchanged."""

    def value(reference: re.Match[str]) -> str:
        if reference[1] is not None:
            return reference[1]
        if (name := reference[3]) is not None:
            return (found[name] or "") if name in found.re.groupindex else reference[0]

        number = reference[2]
        rest = ""
        while int(number) > found.re.groups:
            if len(number) == 1:
                return reference[0]
            rest = number[-1] + rest
            number = number[:-1]
        return (found[int(number)] or "") + rest

    return _REFERENCE.sub(value, replacement)


class _Rule(NamedTuple):
    """A rule that applies when `pattern` matches the entire subject."""

    pattern: re.Pattern[str]
    replacement: str
    case: str
    """`L` to convert the result to lower case, or `U` for upper case."""

    def apply(self, subject: str) -> str | None:
        if self.pattern.fullmatch(subject) is None:
            return None
        user = self.pattern.sub(lambda found: expand_groups(self.replacement, found), subject)
        if self.case == "L":
            return user.lower()
        return user.upper() if self.case == "U" else user


class PrincipalMapping:
    """An ordered list of mapping rules, in which the first match wins (`SslPrincipalMapper`)."""

    def __init__(self, text: str) -> None:
        """Parse a comma-separated list of rules, each `RULE:PATTERN/REPLACEMENT/[L|U]` or `DEFAULT`.

        Raises:
            ConfigException: If a rule is invalid.
        """
        self._text = text.strip()
        self._rules = list[_Rule]()

        position = 0
        while position < len(self._text):
            match = _RULES.match(self._text, position)
            if match is None:
                raise ConfigException(f"Invalid rule: `{self._text[position:]}`", _KEY)
            default, pattern, replacement, case = match.groups()
            if default is not None:
                self._rules.append(_Rule(re.compile(r"(?s)\A.*"), "$0", ""))
            elif pattern is not None:
                self._rules.append(_Rule(_compiled(pattern), replacement, case))
            position = match.end()

    def user(self, subject: str) -> str:
        """Map a certificate subject to a user name. Raises AuthenticationError if no rule applies."""
        for rule in self._rules:
            user = rule.apply(subject)
            if user is not None:
                return user
        raise AuthenticationError(f"No rules apply to {subject}, rules {self._text}")


def _compiled(pattern: str) -> re.Pattern[str]:
    try:
        return compile_java(pattern)
    except ValueError as error:
        raise ConfigException(f"Invalid rule: `{pattern}`: {error}", _KEY) from None
