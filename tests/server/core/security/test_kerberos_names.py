"""Tests for mapping Kerberos principals to users. The rules come from Apache Kafka's documentation and
tests."""

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.core.security.kerberos_names import KerberosNames
from ottla.server.core.security.sasl.mechanism import AuthenticationError

RULES = (
    "RULE:[1:$1](App\\..*)s/App\\.(.*)/$1/g",
    "RULE:[2:$1](App\\..*)s/App\\.(.*)/$1/g",
    "RULE:[2:$1@$0](nn@.*)s/.*/name-node/U",
    "DEFAULT",
)


@pytest.mark.parametrize(
    ("principal", "user"),
    [
        ("App.service-name/example.com@REALM.COM", "service-name"),
        ("App.service-name@REALM.COM", "service-name"),
        ("nn/host@OTHER.COM", "NAME-NODE"),
        ("ana@REALM.COM", "ana"),
        ("kafka/host@REALM.COM", "kafka"),
    ],
)
def test_the_first_matching_rule_wins(principal: str, user: str) -> None:
    assert KerberosNames(RULES, "REALM.COM").user(principal) == user


def test_principals_from_other_realms_are_rejected_unless_a_rule_matches() -> None:
    with pytest.raises(AuthenticationError, match=r"No rules apply to ana@OTHER\.COM"):
        KerberosNames(["DEFAULT"], "REALM.COM").user("ana@OTHER.COM")


def test_a_user_name_cannot_contain_a_realm() -> None:
    with pytest.raises(AuthenticationError, match=r"Non-simple name ana@REALM\.COM"):
        KerberosNames(["RULE:[1:$1@$0]"], "REALM.COM").user("ana@REALM.COM")


@pytest.mark.parametrize(
    "rule", ["default", "RULE:[x:$1]", "RULE:[1:$1](.*)s/a/b", "RULE:[1:$2]", "RULE:[1:$1](*)"]
)
def test_invalid_rules_are_rejected(rule: str) -> None:
    with pytest.raises(ConfigException, match="Invalid rule"):
        KerberosNames([rule], "REALM.COM")


def test_rules_use_java_character_classes() -> None:
    names = KerberosNames([r"RULE:[1:$1](\w+)s/^/ascii-/", r"RULE:[1:$1](\p{L}+)"], "REALM")
    assert [names.user("jose@REALM"), names.user("josé@REALM")] == ["ascii-jose", "josé"]
