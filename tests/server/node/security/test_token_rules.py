"""A node that accepts access tokens must know their issuer, their audience and the keys."""

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values
from ottla.server.config.misspelt import unknown_names
from ottla.server.node.security.token_rules import required_url, token_rules

PREFIX = "sasl.oauthbearer."
ISSUER, AUDIENCE = {f"{PREFIX}expected.issuer": "x"}, {f"{PREFIX}expected.audience": "y"}


@pytest.mark.parametrize(("given", "missing"), [(ISSUER, "expected.audience"), (AUDIENCE, "expected.issuer")])
def test_without_issuer_or_audience_the_node_does_not_start(given: dict[str, str], missing: str) -> None:
    with pytest.raises(ConfigException, match=f'requires "{PREFIX}{missing}" to be configured'):
        token_rules(BrokerValues(given))


def test_any_issuer_and_audience_must_be_allowed_explicitly() -> None:
    allowed = {f"{PREFIX}allow.unverified.{claim}": "true" for claim in ("audience", "issuer")}
    assert token_rules(BrokerValues(allowed)).expected_issuer is None


def test_without_keys_the_node_does_not_start() -> None:
    with pytest.raises(ConfigException, match="so that JWT signatures can be verified"):
        required_url(BrokerValues({}))


def test_a_key_with_the_prefixes_of_a_listener_and_of_oauthbearer_replaces_the_general_one() -> None:
    given = ISSUER | AUDIENCE | {f"listener.name.ward.oauthbearer.{PREFIX}expected.issuer": "ward"}
    assert token_rules(listener_values(BrokerValues(given), "WARD")).expected_issuer == "ward"
    assert unknown_names(given) == {}
