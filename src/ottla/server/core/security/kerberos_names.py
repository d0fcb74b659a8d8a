"""Maps Kerberos principals to user names, like Kafka's `KerberosShortNamer`.

The rules come from `sasl.kerberos.principal.to.local.rules`.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.java.regex import compile_java
from ottla.server.core.security.principal_mapping import expand_groups
from ottla.server.core.security.sasl.mechanism import AuthenticationError

_KEY = "sasl.kerberos.principal.to.local.rules"
_RULE = re.compile(
    r"RULE:\[(?P<components>\d+):(?P<format>[^\]]*)\](?:\((?P<condition>[^)]*)\))?"
    r"(?:s/(?P<pattern>[^/]*)/(?P<replacement>[^/]*)/(?P<all>g)?)?/?(?P<case>[LU])?"
)
_PRINCIPAL = re.compile(r"([^/@]*)(?:/([^/@]*))?@([^/@]*)")
_PARAMETER = re.compile(r"\$(\d)")


class _Rule(NamedTuple):
    """A rule that maps a principal to a user name.

    The rule applies if the principal has `components` names before the realm, and the expanded `format`
    matches `condition`.
    """

    text: str
    components: int
    format: str
    condition: re.Pattern[str]
    pattern: re.Pattern[str]
    replacement: str
    replacements: int
    """Maximum number of matches to replace, or 0 to replace all matches."""
    case: str | None
    """`L` to convert the result to lower case, or `U` for upper case."""

    def apply(self, realm: str, names: Sequence[str]) -> str | None:
        if len(names) != self.components:
            return None

        parts = (realm, *names)
        base = _PARAMETER.sub(lambda match: parts[int(match[1])], self.format)
        if self.condition.fullmatch(base) is None:
            return None

        user = self.pattern.sub(
            lambda match: expand_groups(self.replacement, match), base, count=self.replacements
        )
        if re.search("[/@]", user):
            raise AuthenticationError(f"Non-simple name {user} after auth_to_local rule {self.text}")
        if self.case == "L":
            return user.lower()
        return user.upper() if self.case == "U" else user


class KerberosNames:
    """An ordered list of mapping rules, in which the first match wins."""

    def __init__(self, rules: Sequence[str], default_realm: str) -> None:
        """Parse the rules. Raises ConfigException if one is invalid.

        The `DEFAULT` rule strips the realm and host from principals in the default realm.
        """
        self._texts = rules
        self._rules = list[_Rule]()
        for text in rules:
            if text == "DEFAULT":
                realm = re.escape(default_realm)
                self._rules += [_parse(f"RULE:[{n}:$1@$0](.*@{realm})s/@.*//") for n in (1, 2)]
            else:
                self._rules.append(_parse(text))

    def user(self, principal: str) -> str:
        """Map a principal such as `kafka/host@REALM` to a user name. Raises AuthenticationError."""
        match = _PRINCIPAL.fullmatch(principal)
        if match is None:
            raise AuthenticationError(f"Malformed Kerberos name: {principal}")

        *names, realm = (part for part in match.groups() if part is not None)
        for rule in self._rules:
            user = rule.apply(realm, names)
            if user is not None:
                return user
        raise AuthenticationError(f"No rules apply to {principal}, rules [{', '.join(self._texts)}]")


def _parse(text: str) -> _Rule:
    match = _RULE.fullmatch(text)
    if match is None:
        raise ConfigException(f"Invalid rule: {text}", _KEY)

    components = int(match["components"])
    if any(int(number) > components for number in _PARAMETER.findall(match["format"])):
        raise ConfigException(f"Invalid rule: {text}: there are only {components} names", _KEY)

    try:
        condition = compile_java(".*" if match["condition"] is None else match["condition"])
        pattern = compile_java("(?!)" if match["pattern"] is None else match["pattern"])
    except ValueError as error:
        raise ConfigException(f"Invalid rule: {text}: {error}", _KEY) from None

    replacement = match["replacement"] or ""
    replacements = 0 if match["all"] else 1
    return _Rule(
        text, components, match["format"], condition, pattern, replacement, replacements, match["case"]
    )
