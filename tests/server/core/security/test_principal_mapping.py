"""Tests for mapping certificate subjects to users. The expected values come from Apache Kafka 4.4."""

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.core.security.principal_mapping import PrincipalMapping
from ottla.server.core.security.sasl.mechanism import AuthenticationError

EXAMPLE = (
    "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L,"
    "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,DEFAULT"
)


@pytest.mark.parametrize(
    ("rules", "subject", "user"),
    [
        ("DEFAULT", "CN=ana,O=x", "CN=ana,O=x"),
        (EXAMPLE, "CN=Ana,OU=ServiceUsers,O=c", "Ana"),
        (EXAMPLE, "CN=Ana,OU=B,O=c", "ana@b"),
        (EXAMPLE, "O=c,CN=Ana", "ana"),
        (EXAMPLE, "O=C", "O=C"),
        ("RULE:^CN=(.*)$/$1@$2/", "CN=Ana", "Ana@$2"),
        ("RULE:CN=(.*)/$12/U", "CN=Ana", "ANA2"),
        (r"RULE:CN=(.*)/a\/b$1/", "CN=Ana", "a/bAna"),
        (r"RULE:CN=(.*)/\$1/", "CN=Ana", "$1"),
        ("RULE:CN=(.*)/$1/L , DEFAULT", "CN=Ana", "ana"),
        ("RULE:CN=.*/ana/", "CN=Ana", "ana"),
        (r"RULE:^CN=(\w+)$/$1/,DEFAULT", "CN=José", "CN=José"),
        (r"RULE:^CN=(\p{L}+)$/$1/", "CN=José", "José"),
        ("RULE:CN=(?<user>.*)/${user}/", "CN=Ana", "Ana"),
        ("DEFAULT", "CN=a\nb", "CN=a\nb"),
        ("RULE:.*/x/", "CN=Ana", "xx"),
    ],
)
def test_the_first_matching_rule_determines_the_user(rules: str, subject: str, user: str) -> None:
    assert PrincipalMapping(rules).user(subject) == user


@pytest.mark.parametrize("rules", ["", "RULE:CN=x/y/"])
def test_a_subject_that_matches_no_rule_is_rejected(rules: str) -> None:
    with pytest.raises(AuthenticationError, match="No rules apply to CN=Ana"):
        PrincipalMapping(rules).user("CN=Ana")


@pytest.mark.parametrize(
    "rules", ["nonsense", "default", "DEFAULT junk", "RULE:CN=(.*)/$1", "RULE:CN=(.*)/$1/LL", "RULE:(/x/"]
)
def test_invalid_rules_are_rejected(rules: str) -> None:
    with pytest.raises(ConfigException, match="Invalid rule"):
        PrincipalMapping(rules)
