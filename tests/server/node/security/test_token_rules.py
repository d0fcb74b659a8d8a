"""Tests that a node that accepts access tokens must be configured with their issuer, audience and keys."""

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values
from ottla.server.config.misspelt import unknown_names
from ottla.server.node.security.token_rules import required_url, token_rules

PREFIX = "sasl.oauthbearer."
ISSUER, AUDIENCE = {f"{PREFIX}expected.issuer": "x"}, {f"{PREFIX}expected.audience": "y"}


@pytest.mark.parametrize(("given", "missing"), [(ISSUER, "expected.audience"), (AUDIENCE, "expected.issuer")])
def test_the_node_does_not_start_without_an_issuer_or_audience(given: dict[str, str], missing: str) -> None:
    with pytest.raises(ConfigException, match=f'requires "{PREFIX}{missing}" to be configured'):
        token_rules(BrokerValues(given))


def test_skipping_issuer_and_audience_checks_must_be_explicitly_allowed() -> None:
    allowed = {f"{PREFIX}allow.unverified.{claim}": "true" for claim in ("audience", "issuer")}
    assert token_rules(BrokerValues(allowed)).expected_issuer is None


def test_the_node_does_not_start_without_signing_keys() -> None:
    with pytest.raises(ConfigException, match="so that JWT signatures can be verified"):
        required_url(BrokerValues({}))


def test_a_listener_prefixed_oauthbearer_setting_overrides_the_global_setting() -> None:
    given = ISSUER | AUDIENCE | {f"listener.name.ward.oauthbearer.{PREFIX}expected.issuer": "ward"}
    assert token_rules(listener_values(BrokerValues(given), "WARD")).expected_issuer == "ward"
    assert unknown_names(given) == {}
